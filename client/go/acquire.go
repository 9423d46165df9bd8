package lockd

import (
	"container/heap"
	"container/list"
	"fmt"
	"hash/maphash"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

const (
	revoked    = "an operator has unlocked it"
	ownWaitMax = 10 * time.Second // before the warning
)

var nameSeed = maphash.MakeSeed()

type stage uint8

const (
	stageWaiting   stage = iota // A goroutine waits for the result, which may have arrived.
	stageAbandoned              // That goroutine has left without the lock.
	stageHeld                   // The application has the lock, or believes so.
	stageUnlocked               // Unlock was called.
)

// An acquire is one attempt to lock in one session, and the hold that results from it. Client.mu
// guards it.
type acquire struct {
	session *session
	request *pb.AcquireRequest
	wake    chan struct{} // signals a result, and later the end of the release
	stage   stage
	place   *list.Element // in session.unsent, or nil
	inQueue *list.Element // in session.queued, or nil
	rank    int           // in session.limited, if it is there
	id      uint64        // 0 until the request is sent
	grant   *pb.Grant
	err     error           // why the request failed or the lock was lost
	logged  <-chan struct{} // is closed when the loss has been logged, or nil

	outer   []outerHold // the locks that the caller keeps while it waits
	follows *mutation   // a cancel whose reply must arrive before the request is sent, or nil

	sentAt, unlockedAt time.Duration // by Client.clock, as is the next
	endsAt             time.Duration // The maximum hold time, if there is one, does not end earlier.

	isQueued, isRevoked, isEvicted bool
	isUnused                       bool // No code of the application has run under it.
	isOver                         bool // The cluster no longer has it, or the session has ended.
	isUnconfirmed                  bool // It is over only because the deadline has ended the session.

	cancels  []func(cause error) // of the lock's contexts
	jeopardy chan struct{}       // open, or nil
	nested   map[*Lock]bool      // the locks that were taken under its contexts
}

// fail gives a waiting goroutine its result, unless it already has an error.
func (a *acquire) fail(err error) {
	if a.stage == stageWaiting && (a.err == nil || a.err == errRetry) {
		a.err = err
		notify(a.wake)
	}
}

func (a *acquire) refuse(kind error, cause string) {
	a.fail(notGranted(kind, a.request, cause))
}

const whyBusy = "it is held or delayed, or an earlier request waits for it; see lockctl explain"

func notGranted(kind error, request *pb.AcquireRequest, cause string) *failure {
	// The cluster does not report which of several names is the cause.
	names := fmt.Appendf(nil, "%q", request.Name)
	for _, claim := range request.Also {
		names = fmt.Appendf(names, ", %q", claim.Name)
	}
	return fail(kind, "lock %s was not granted: %s", names, cause)
}

func (s *session) failWaiters(err error) {
	for _, a := range s.acquires {
		a.fail(err)
	}
	for each := s.unsent.Front(); each != nil; each = each.Next() {
		each.Value.(*acquire).fail(err)
	}
}

// warnOfOwnHolds logs the long waits that may be deadlocks which the cluster cannot detect.
func (s *session) warnOfOwnHolds() {
	for s.queued.Len() > 0 {
		a := s.queued.Front().Value.(*acquire)
		if s.checkedAt-a.sentAt < ownWaitMax {
			return
		}
		s.dequeue(a)
		mayWarn := a.stage == stageWaiting
		a.eachName(func(name []byte) {
			if mayWarn && s.heldNames[maphash.Bytes(nameSeed, name)] > 0 {
				s.client.warnOfOwnHold(string(name))
				mayWarn = false
			}
		})
	}
}

func (s *session) dequeue(a *acquire) {
	if a.inQueue != nil {
		s.queued.Remove(a.inQueue)
		a.inQueue = nil
	}
}

// warnOfOwnHold logs each name once a minute, however many goroutines wait for it.
func (c *Client) warnOfOwnHold(name string) {
	if time.Since(c.ownWaitsAt) > time.Minute {
		c.ownWaits, c.ownWaitsAt = map[string]bool{}, time.Now()
	}
	if !c.ownWaits[name] {
		c.ownWaits[name] = true
		c.config.warn("still waiting for %q after %.0f s, which this client itself holds; "+
			"if the holder waits for this request, that is a deadlock", name, ownWaitMax.Seconds())
	}
}

func (a *acquire) eachName(visit func(name []byte)) {
	visit(a.request.Name)
	for _, claim := range a.request.Also {
		visit(claim.Name)
	}
}

// index adds a lock that the application gets to heldNames and limited.
func (s *session) index(a *acquire) {
	a.eachName(func(name []byte) { s.heldNames[maphash.Bytes(nameSeed, name)]++ })
	if a.maxHold() > 0 {
		heap.Push(&s.limited, a)
		if a.endsAt-pollMax < s.client.alarmAt {
			notify(s.client.wake)
		}
	}
}

// unindex undoes index. Call it before a lock leaves stageHeld, and before it is over.
func (s *session) unindex(a *acquire) {
	if a.stage != stageHeld || a.isOver {
		return
	}
	a.eachName(func(name []byte) {
		hash := maphash.Bytes(nameSeed, name)
		if s.heldNames[hash]--; s.heldNames[hash] == 0 {
			delete(s.heldNames, hash)
		}
	})
	if s.limited.has(a) {
		heap.Remove(&s.limited, a.rank)
	}
}

func (s *session) add(request *pb.AcquireRequest) *acquire {
	a := &acquire{session: s, request: request, wake: make(chan struct{}, 1)}
	// A cancel can be too late, and the release then follows its reply. A try that overtook this
	// release would find the lock busy.
	if request.WaitMs == 0 {
		a.follows = s.lastCancel
	}
	a.place = s.unsent.PushBack(a)
	s.callers++
	return a
}

// claim hands a grant to the application, if the lock is certainly held at this moment.
func (s *session) claim(a *acquire) bool {
	if a.grant == nil || a.err != nil || s.checkDeadline() <= 0 {
		return false
	}
	if a.isOverdue() {
		if !a.isQueued { // Another attempt would be no faster.
			a.refuse(ErrUnavailable, fmt.Sprintf("the grant took longer than the maximum hold time of %v", a.maxHold()))
		}
		return false
	}
	a.stage = stageHeld
	s.holds++
	s.index(a)
	select {
	case <-a.wake: // The goroutine was woken by its context, and Unlock must not see this signal.
	default:
	}
	return true
}

// abandon removes a request from the cluster. A grant that is still in flight is released later.
func (s *session) abandon(a *acquire) {
	a.stage, a.isUnused = stageAbandoned, true
	s.callers--
	switch {
	case a.place != nil:
		s.unsent.Remove(a.place)
	case a.isOver:
	case a.grant != nil:
		s.release(a)
	default:
		s.lastCancel = newCancel(a)
		s.window.urgent = append(s.window.urgent, s.lastCancel)
	}
}

func newCancel(a *acquire) *mutation {
	m := &mutation{op: opCancel, acquire: a}
	m.request = &pb.CancelRequest{Mutation: &m.head, AcquireId: a.id}
	return m
}

func (s *session) release(a *acquire) {
	m := &mutation{op: opRelease, acquire: a}
	request := &pb.ReleaseRequest{Mutation: &m.head, Name: a.request.GetName(), Token: a.grant.GetToken(), IsUnused: a.isUnused}
	if a.isRevoked {
		request.AcquireId = a.id
	}
	m.request = request
	s.window.urgent = append(s.window.urgent, m)
}

// timeOutUnlocks wakes the calls of Unlock that have waited for too long. Their releases continue.
func (s *session) timeOutUnlocks() {
	check := func(m *mutation) {
		if a := m.acquire; a.stage == stageUnlocked && s.checkedAt-a.unlockedAt > s.client.config.Timeout {
			notify(a.wake)
		}
	}
	s.window.each(check)
	for _, m := range s.window.urgent {
		check(m)
	}
}

func (s *session) forget(a *acquire) {
	s.unindex(a)
	s.dequeue(a)
	a.isOver = true
	s.window.settle(a.id)
	delete(s.acquires, a.id)
	notify(a.wake)
}

func (s *session) flushMutations(l *link) {
	w, isPaused := &s.window, !s.pausedUntil.IsZero()
	if w.hasDue && !isPaused {
		w.hasDue = false
		w.each(func(m *mutation) {
			if m.isDue {
				s.transmit(l, m)
			}
		})
	}
	for len(w.urgent) > 0 && w.span() < releaseSpan {
		m := w.takeUrgent()
		w.add(s.id, m)
		s.transmit(l, m)
	}
	for s.unsent.Len() > 0 && w.span() < acquireSpan && !isPaused {
		a := s.unsent.Front().Value.(*acquire)
		if a.follows != nil && !w.isAnswered(a.follows) {
			break
		}
		s.unsent.Remove(a.place)
		a.request.WaitedForBy = namesIn(l.hello.ClusterId, a.outer)
		m := &mutation{op: opAcquire, acquire: a, request: a.request}
		a.request.Mutation = &m.head
		w.add(s.id, m)
		a.place, a.follows, a.outer, a.id = nil, nil, nil, w.last
		a.sentAt = s.client.clock()
		s.acquires[a.id] = a
		s.transmit(l, m)
	}
}

func (s *session) transmit(l *link, m *mutation) {
	m.isDue = false
	l.send(m.op, m.request, func(reply proto.Message) {
		// The outcome of an acquire can arrive by another way before its reply.
		if !s.hasEnded && s.window.find(m.head.Sequence) != nil {
			s.onMutationReply(l, m, reply)
		}
	})
}

func (s *session) onMutationReply(l *link, m *mutation, reply proto.Message) {
	a := m.acquire
	switch r := reply.(type) {
	case *pb.Error:
		s.onMutationError(l, m, r)
		return
	case *pb.AcquireReply:
		s.overload = ""
		s.onResult(a, r)
	case *pb.ReleaseReply:
		if r.Result != pb.ReleaseResult_RELEASE_RESULT_RELEASED {
			if s.checkDeadline(); !a.isOverdue() { // The maximum hold time may have ended after Unlock.
				a.lose(revoked, nil)
			}
		}
		s.forget(a)
	case *pb.CancelReply:
		if r.Result == pb.CancelResult_CANCEL_RESULT_TOO_LATE {
			s.onResult(a, r.Outcome)
		} else if a.grant == nil {
			a.fail(errRetry) // It has a waiter only after an eviction.
			s.forget(a)
		}
	}
	s.window.settle(m.head.Sequence)
}

func (s *session) onMutationError(l *link, m *mutation, refusal *pb.Error) {
	a, w := m.acquire, &s.window
	w.returnOutcomes(&m.head.AcknowledgedAcquireIds)
	switch {
	case refusal.Code == pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED:
		s.overload, s.pausedUntil = string(refusal.Message), time.Now().Add(retryAfter(refusal))
		m.isDue, w.hasDue = true, true
		// A leader with a full disk refuses acquires for a long time. They must not block the
		// window, which the releases need.
		if m.op == opAcquire && !a.isEvicted && w.span() >= releaseSpan && w.span() < windowSize {
			a.isEvicted = true
			cancel := newCancel(a)
			w.add(s.id, cancel)
			s.transmit(l, cancel)
		}
	case m.op == opAcquire && kindOf(refusal) != ErrUnavailable:
		a.refuse(kindOf(refusal), string(refusal.Message))
		s.forget(a) // If an earlier copy had been executed, the node would have sent its result.
	default: // If the session is still alive, only its end can free the lock now.
		s.endByCluster(fmt.Sprintf("the cluster ended the session (%s)", refusal.Message))
	}
}

// A result is a *pb.AcquireReply or a *pb.AcquireOutcome.
type result interface {
	GetResult() pb.AcquireResult
	GetGrant() *pb.Grant
	GetLimitName() []byte
	GetLimitMessage() []byte
	GetCycle() []*pb.CycleStep
}

// onResult handles the result of an acquire, which can arrive more than once.
func (s *session) onResult(a *acquire, r result) {
	if a.grant != nil || a.isOver {
		return
	}
	switch code := r.GetResult(); {
	case code == pb.AcquireResult_ACQUIRE_RESULT_QUEUED:
		if !a.isQueued {
			a.isQueued, a.inQueue = true, s.queued.PushBack(a)
		}
		return
	case code == pb.AcquireResult_ACQUIRE_RESULT_GRANTED && r.GetGrant().GetToken() != 0:
		a.grant = r.GetGrant()
		s.dequeue(a)
		a.startMaxHold()
		s.window.settle(a.id)
		notify(a.wake)
		if a.stage == stageAbandoned {
			s.release(a)
		}
		return
	case code == pb.AcquireResult_ACQUIRE_RESULT_BUSY:
		a.refuse(ErrBusy, whyBusy)
	case code == pb.AcquireResult_ACQUIRE_RESULT_CANCELLED && a.isEvicted:
		a.fail(errRetry)
	case code == pb.AcquireResult_ACQUIRE_RESULT_CANCELLED:
		a.refuse(ErrUnavailable, "an operator has cancelled the request")
	case code == pb.AcquireResult_ACQUIRE_RESULT_LIMIT:
		cause := string(r.GetLimitMessage())
		setDefault(&cause, fmt.Sprintf("the cluster has reached its limit %s", r.GetLimitName()))
		a.refuse(ErrUnavailable, cause)
	case code == pb.AcquireResult_ACQUIRE_RESULT_DEADLOCK:
		cause := "it would wait for a lock that the caller holds"
		for _, step := range r.GetCycle() {
			cause += fmt.Sprintf("; %q waits for %q", step.OwnerId, step.LockId)
		}
		a.refuse(ErrDeadlock, cause+"; if the holder does not wait for this request, use lockd.Detach(ctx)")
	default: // The client cannot know what the session holds now.
		cause := fmt.Sprintf("the node sent the invalid result %v", code)
		a.refuse(ErrUnavailable, cause)
		s.end(cause)
	}
	s.forget(a)
}

// onMarks handles revoked holds. The lock passes on when a release confirms the revocation. For a
// lock that the application has, Unlock sends that release.
func (s *session) onMarks(marks *pb.HoldMarks) {
	for _, id := range marks.GetRevokedAcquireIds() {
		a := s.acquires[id]
		if a == nil {
			a = &acquire{session: s, id: id, stage: stageAbandoned, isRevoked: true, grant: &pb.Grant{}}
			s.acquires[id] = a
			s.release(a)
		}
		a.isRevoked = true
		a.fail(errRetry)
		if a.stage == stageHeld {
			a.lose(revoked, nil)
		}
	}
}
