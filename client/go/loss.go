package lockd

import (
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
		s.limited[a.id] = a
		a.endsAt = a.sentAt + leaseLength(a.maxHold(), s.lease.isClockRaw)
		a.refineMaxHold()
		if a.isQueued { // A fresh renewal gives a more accurate deadline.
			s.renewAt = s.checkedAt
		}
		if a.maxHold() < time.Second { // The supervisor must not sleep past the deadline.
			notify(s.client.wake)
		}
	}
}

// refineMaxHold uses the last renewal. Each one gives a safe deadline, so the latest deadline counts.
func (a *acquire) refineMaxHold() {
	if end := a.session.lease.holdDeadline(a.grant); end > a.endsAt {
		a.endsAt = end
	}
}

func (a *acquire) isOverdue() bool { return a.maxHold() > 0 && a.session.checkedAt >= a.endsAt }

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
