package lockd

import (
	"container/heap"
	"fmt"
	"math"
	"strings"
	"time"
)

const (
	loggedNamesMax = 8
	neverMs        = math.MaxInt64
)

// lose records and logs that a lock has ended without a release.
func (a *acquire) lose(why string, cause error) {
	if a.signalLoss(why, cause) {
		a.logged = a.session.client.config.warn("lost the lock %q: %s", a.request.Name, why)
	}
}

// loseHolds loses all locks up to a stage, and logs one line for them.
func (s *session) loseHolds(through stage, why string, cause error) {
	var lost []*acquire
	var names []string
	for _, a := range s.acquires {
		if a.stage <= through && a.signalLoss(why, cause) {
			lost, names = append(lost, a), append(names, fmt.Sprintf("%q", a.request.Name))
		}
	}
	if more := len(names) - loggedNamesMax; more > 0 {
		names = append(names[:loggedNamesMax], fmt.Sprintf("and %d more", more))
	}
	if len(names) > 0 {
		logged := s.client.config.warn("lost the lock %s: %s", strings.Join(names, ", "), why)
		for _, a := range lost {
			a.logged = logged
		}
	}
}

// signalLoss reports whether the loss is new to the application.
func (a *acquire) signalLoss(why string, cause error) bool {
	if a.stage < stageHeld || a.err != nil {
		return false
	}
	a.err = fail(ErrLost, "lock %q is lost: %s", a.request.Name, why).because(cause)
	a.signalJeopardy()
	go cancelAll(a.cancels, a.err) // Cancelling calls the parent contexts, which may need Client.mu.
	for inner := range a.nested {
		go inner.cancelContexts(a.err)
	}
	return true
}

func cancelAll(cancels []func(error), cause error) {
	for _, cancel := range cancels {
		cancel(cause)
	}
}

// signalJeopardy closes the channel of Lock.Jeopardy if there is a reason.
func (a *acquire) signalJeopardy() {
	if a.jeopardy != nil && (a.session.isInJeopardy || a.err != nil || a.stage != stageHeld) {
		close(a.jeopardy)
		a.jeopardy = nil
	}
}

// checkDeadlines loses the lock if its time is over.
func (a *acquire) checkDeadlines() {
	if a.stage == stageHeld {
		a.session.checkDeadline()
		a.checkMaxHold()
	}
}

func (a *acquire) maxHold() time.Duration {
	return time.Duration(a.request.GetMaxHoldMs()) * time.Millisecond
}

// startMaxHold sets the deadline of a new grant, if it has a maximum hold time.
func (a *acquire) startMaxHold() {
	if s := a.session; a.maxHold() > 0 {
		a.endsAt = a.sentAt + leaseLength(a.maxHold(), s.lease.isClockRaw)
		a.endsAt = max(a.endsAt, s.lease.holdDeadline(a.grant))
		if a.isQueued { // A fresh renewal gives a more accurate deadline.
			s.renewAt = s.checkedAt
		}
	}
}

// isOverdue reports whether the maximum hold time has passed. Before it does so, it postpones endsAt
// as far as the renewals since the grant allow.
func (a *acquire) isOverdue() bool {
	s := a.session
	if a.maxHold() == 0 || s.checkedAt < a.endsAt {
		return false
	}
	a.endsAt = max(a.endsAt, s.lease.holdDeadline(a.grant))
	if s.limited.has(a) {
		heap.Fix(&s.limited, a.rank)
	}
	return s.checkedAt >= a.endsAt
}

// checkMaxHolds loses the overdue locks.
func (s *session) checkMaxHolds() {
	for len(s.limited) > 0 && s.checkedAt >= s.limited[0].endsAt {
		if a := s.limited[0]; a.isRevoked {
			heap.Pop(&s.limited)
		} else {
			a.checkMaxHold()
		}
	}
}

// checkMaxHold loses an overdue lock.
func (a *acquire) checkMaxHold() {
	if a.stage == stageHeld && !a.isOver && !a.isRevoked && a.isOverdue() {
		a.lose(fmt.Sprintf("its maximum hold time of %v has passed", a.maxHold()), nil)
		// The cluster adds about 1%, and may need several log entries to end many holds.
		a.session.leave(a, a.grant.HoldDeadlineMs+a.request.MaxHoldMs/50+1000)
	}
}

// leave forgets a lost lock, which the cluster keeps until untilMs at most. A release or a close
// would waive the lock-delay, and tell the next holder that the work is complete.
func (s *session) leave(a *acquire, untilMs int64) {
	if untilMs > s.lostUntilMs {
		s.lostUntilMs = untilMs
	}
	s.forget(a)
}

// byEnd is a heap whose first lock has the earliest endsAt.
type byEnd []*acquire

func (h byEnd) has(a *acquire) bool { return a.rank < len(h) && h[a.rank] == a }
func (h byEnd) Len() int            { return len(h) }
func (h byEnd) Less(i, j int) bool  { return h[i].endsAt < h[j].endsAt }

func (h byEnd) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].rank, h[j].rank = i, j
}

func (h *byEnd) Push(a any) {
	a.(*acquire).rank = len(*h)
	*h = append(*h, a.(*acquire))
}

func (h *byEnd) Pop() any {
	last := len(*h) - 1
	a := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return a
}
