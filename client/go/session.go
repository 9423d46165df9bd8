package lockd

import (
	"container/list"
	"crypto/rand"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// A session carries the locks of a client. Client.mu guards it.
//
// If its deadline passes while the application holds locks, the session ends here, and is given
// back after the last Unlock. The next holders then learn that the work may be half done. Without
// holds, the deadline protects nothing. The session then continues if the cluster still has it, so
// that its waiters keep their places and its cancellations arrive.
type session struct {
	client       *Client
	nonce        [16]byte
	id, epoch    uint64 // 0 until the session is open
	pingedEpoch  uint64 // of the last ping
	isAttached   bool
	isBusy       bool // An open, attach or close is unanswered.
	isPinging    bool
	hasEnded     bool
	isLost       bool  // Its deadline has ended it, and it has yet to be given back.
	lostUntilMs  int64 // Until this cluster time, the cluster may keep a lock that is lost here.
	transmission uint64
	lease        lease
	isInJeopardy bool
	checkedAt    time.Duration // by Client.clock, as is the next
	renewAt      time.Duration
	renewalSince time.Time // when the oldest unanswered open, attach or keep-alive was sent, or zero
	pausedUntil  time.Time // after RESOURCE_EXHAUSTED, or zero
	overload     string    // the message of that error

	waiterInterval time.Duration // of pings, if the leader has many clients

	// An acquire stays here until the cluster has confirmed its end, or it is left to end as lost.
	// So Reconcile is not needed.
	acquires map[uint64]*acquire
	unsent   list.List // of *acquire
	window   window
	holds    int // locks that the application has got, and has not unlocked
	callers  int // those, plus the waiting requests

	limited    byEnd          // the application's locks with a maximum hold time
	heldNames  map[uint64]int // how many of the application's locks have each name, by its hash
	queued     list.List      // of *acquire: the waiters that warnOfOwnHolds has yet to check
	lastCancel *mutation      // of an abandoned acquire, or nil
}

func newSession(c *Client) (*session, error) {
	s := &session{client: c, lease: newLease(c), acquires: map[uint64]*acquire{}, heldNames: map[uint64]int{}}
	if _, err := rand.Read(s.nonce[:]); err != nil {
		return nil, fail(ErrUnavailable, "cannot generate the secret of a session: %v", err).because(err)
	}
	return s, nil
}

func (s *session) isEmpty() bool {
	return s.callers == 0 && len(s.acquires) == 0 && s.window.isSettled()
}

// checkDeadline returns the time for which the session is certainly alive. If that is over, the
// session's locks are lost.
func (s *session) checkDeadline() time.Duration {
	c, now := s.client, s.client.clock()
	left, gap := s.lease.deadline()-now, now-s.checkedAt
	s.checkedAt = now
	if left <= 0 && s.holds > 0 && !s.hasEnded {
		cause := c.describeOutage()
		if gap > c.config.outageMax()/2 {
			cause = fmt.Sprintf("this process did not run for %v", gap.Round(time.Millisecond))
		}
		limit := fmt.Sprint("TTL of ", c.config.TTL)
		if s.lease.isLimitedByGrace() {
			limit = fmt.Sprint("grace period of ", c.config.Grace)
		}
		s.isLost = true
		s.end(fmt.Sprintf("the session was not renewed within the %s (%s)", limit, cause))
	}
	if isInJeopardy := now >= s.lease.jeopardy(); isInJeopardy != s.isInJeopardy {
		s.isInJeopardy = isInJeopardy
		for _, a := range s.acquires {
			a.signalJeopardy()
		}
	}
	return left
}

// end reports the loss of all locks, and makes the waiters queue again in a new session.
func (s *session) end(cause string) {
	if s.hasEnded {
		return
	}
	s.hasEnded = true
	s.client.session = nil
	s.failWaiters(errRetry)
	s.loseHolds(stageHeld, cause, nil)
	for _, a := range s.acquires {
		a.isUnconfirmed = s.isLost
		s.forget(a)
	}
}

// endByCluster handles the cluster's report that the session is over.
func (s *session) endByCluster(cause string) {
	// If the session has not simply expired, it may have ended before an Unlock that is in progress.
	if s.checkDeadline() > 0 {
		s.loseHolds(stageUnlocked, cause, nil)
	}
	s.end(cause)
}

// retire ends the session if it is empty. It reports whether nothing is left to wait for.
func (s *session) retire() bool {
	c := s.client
	if s.isEmpty() && s.isAttached && !s.isBusy && s.pausedUntil.IsZero() {
		switch {
		case s.lostUntilMs <= s.lease.clusterTimeMs:
			s.send(c.link, opClose, &pb.CloseSessionRequest{SessionId: s.id})
		case s.lostUntilMs == neverMs:
			s.send(c.link, opAbandon, &pb.AbandonSessionRequest{SessionId: s.id, Nonce: s.nonce[:], IsLost: true})
		default: // It is left to expire.
			return true
		}
	}
	return !c.isReachable() && ((s.isEmpty() && s.lostUntilMs != neverMs) || s.checkDeadline() <= 0)
}

func (s *session) detach() {
	s.isAttached, s.isBusy, s.isPinging, s.renewalSince, s.pausedUntil = false, false, false, time.Time{}, time.Time{}
	s.waiterInterval = 0
}

func (s *session) isRenewalLate(timeout time.Duration) bool {
	return !s.renewalSince.IsZero() && time.Since(s.renewalSince) > timeout
}

// tick checks the deadlines and probes the leader.
func (s *session) tick() {
	s.checkDeadline()
	if s.id == 0 && !s.isBusy && s.isEmpty() {
		s.end("")
	}
	if s.hasEnded {
		return
	}
	s.timeOutUnlocks()
	s.warnOfOwnHolds()
	if time.Now().After(s.pausedUntil) {
		s.pausedUntil = time.Time{}
	}
	if s.isAttached && !s.isPinging && s.isPingDue() {
		s.ping(s.client.link)
	}
	s.checkMaxHolds()
}

// nextDeadline returns the next time at which tick may find a lock lost.
func (s *session) nextDeadline() time.Duration {
	next := s.lease.deadline()
	if next <= s.checkedAt { // The session has no holds, or it would have ended.
		next = never
	}
	if len(s.limited) > 0 {
		next = min(next, s.limited[0].endsAt)
	}
	return next
}

func (s *session) isPingDue() bool { return s.untilPing(s.checkedAt) < 0 }

// untilPing returns the time until the next ping. Pings reveal a silent leader long before the
// deadline, and renew the grace period.
func (s *session) untilPing(now time.Duration) time.Duration {
	c, sincePing := s.client, now-s.lease.pingedAt
	switch {
	case c.config.Grace > 0:
		return c.config.pingInterval() - sincePing
	case s.isEmpty():
		return never
	case s.holds == 0 && sincePing < s.waiterInterval:
		return s.waiterInterval - sincePing // Renewals still reveal silence in time.
	}
	return c.config.pingInterval() - time.Since(c.link.heardAt)
}

func (s *session) ping(l *link) {
	s.transmission++
	s.pingedEpoch = s.epoch
	s.send(l, opPing, &pb.PingRequest{SessionId: s.id, Epoch: s.epoch, Transmission: s.transmission})
}

// flush opens or attaches the session, or else sends the renewal and the mutations that are due.
func (s *session) flush(l *link) {
	config := &s.client.config
	switch {
	case s.isAttached:
		// After the first epoch, a close starts no grace period until the leader gets a ping.
		if config.Grace > 0 && s.epoch > 1 && s.pingedEpoch != s.epoch {
			s.ping(l)
		}
		// The renewal goes first, so that a grant from a slow cluster does not arrive with an old deadline.
		if !s.isBusy && s.checkedAt >= s.renewAt && !s.isRenewalLate(config.TTL) {
			s.transmission++
			s.send(l, opKeepAlive, &pb.KeepAliveRequest{SessionId: s.id, Transmission: s.transmission,
				AcknowledgedAcquireIds: s.window.takeOutcomes()})
		}
		s.flushMutations(l)
	case s.isBusy || !s.pausedUntil.IsZero():
	case s.id != 0:
		s.send(l, opAttach, &pb.AttachSessionRequest{SessionId: s.id, Nonce: s.nonce[:]})
	case s.callers > 0:
		s.send(l, opOpen, &pb.OpenSessionRequest{Nonce: s.nonce[:], TtlMs: config.TTL.Milliseconds(),
			GraceMs: config.Grace.Milliseconds(), OwnerId: []byte(config.Owner)})
	}
}

// send sends a request that is not a mutation. Each transmission has its own request id, so a reply
// is credited to the right send time.
func (s *session) send(l *link, op opcode, request proto.Message) {
	sent := s.client.clock()
	if op == opPing {
		s.isPinging = true
	} else {
		s.isBusy = op != opKeepAlive
		// A session that an operator has ended gets no push, so a long TTL must not delay renewals.
		s.renewAt = sent + clamp(s.client.config.TTL, 0, 10*time.Second)/3
		if s.renewalSince.IsZero() {
			s.renewalSince = time.Now()
		}
	}
	l.send(op, request, func(reply proto.Message) {
		if op == opPing {
			s.isPinging = false
		} else {
			s.isBusy, s.renewalSince = s.isBusy && op == opKeepAlive, time.Time{}
		}
		if _, isRefused := reply.(*pb.Error); isRefused && op == opKeepAlive {
			s.window.returnOutcomes(&request.(*pb.KeepAliveRequest).AcknowledgedAcquireIds)
		}
		s.checkDeadline() // It comes first, because a late reply must not revive a lock.
		if !s.hasEnded {
			s.onReply(op, reply, sent)
		}
	})
}

func (s *session) onReply(op opcode, reply proto.Message, sent time.Duration) {
	switch m := reply.(type) {
	case *pb.Error:
		s.onError(op, m)
	case *pb.PingReply:
		s.waiterInterval = time.Duration(m.WaiterIntervalMs) * time.Millisecond
		if m.Epoch == s.epoch {
			s.lease.pingedAt = sent
		}
	case *pb.CloseSessionReply, *pb.AbandonSessionReply:
		s.end("")
	case *pb.OpenSessionReply:
		s.id, s.epoch, s.isAttached, s.overload = m.SessionId, m.Epoch, true, ""
		s.lease.pingedAt = sent
		s.lease.renew(sent, m.Stamp)
	case *pb.KeepAliveReply:
		s.lease.renew(sent, m.Stamp)
		s.client.slowdown = 1
		if s.pausedUntil.IsZero() {
			s.overload = ""
		}
		s.onMarks(m.Marks)
	case *pb.AttachSessionReply:
		s.epoch, s.isAttached = m.Epoch, true
		s.lease.pingedAt = sent
		s.lease.renew(sent, m.Stamp)
		s.window.repeatAll()
		s.onMarks(m.Marks)
		for _, outcome := range m.Outcomes {
			s.onPush(outcome)
		}
	}
}

func (s *session) onError(op opcode, refusal *pb.Error) {
	if refusal.Code != pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED {
		if op == opOpen && refusal.Code != pb.ErrorCode_ERROR_CODE_SESSION_ENDED {
			s.failWaiters(fail(kindOf(refusal), "cannot open a session: %s", refusal.Message))
		}
		s.endByCluster(fmt.Sprintf("the cluster ended the session (%s)", refusal.Message))
		return
	}
	s.overload = string(refusal.Message)
	wait := clamp(retryAfter(refusal), 0, s.client.config.TTL/6)
	if op == opKeepAlive {
		s.renewAt = s.client.clock() + wait
	} else if op != opPing {
		s.pausedUntil = time.Now().Add(wait)
	}
	if op == opOpen && len(refusal.LimitName) > 0 { // Requests that may wait keep waiting.
		for each := s.unsent.Front(); each != nil; each = each.Next() {
			if a := each.Value.(*acquire); a.request.WaitMs == 0 {
				a.refuse(ErrUnavailable, s.overload)
			}
		}
	}
}

func (s *session) onPush(push proto.Message) {
	switch m := push.(type) {
	case *pb.AcquireOutcome:
		s.window.outcomes = append(s.window.outcomes, m.AcquireId)
		if a := s.acquires[m.AcquireId]; a != nil {
			s.onResult(a, m)
		}
	case *pb.HoldMarked:
		s.onMarks(m.Marks)
	case *pb.SessionEnded:
		if m.Reason == pb.SessionEndReason_SESSION_END_REASON_REVOKED {
			s.endByCluster("an operator ended the session")
		} else {
			s.endByCluster("the cluster ended the session")
		}
	}
}
