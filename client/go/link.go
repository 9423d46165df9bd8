package lockd

import (
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// A linkState is the state of a link in the pool.
type linkState int

const (
	stateDialing linkState = iota
	stateConnected
	stateAnswered // The pool has yet to look at the hello.
	stateSpare
	statePolled
)

// A link is the protocol state of one connection to a node. Client.mu guards it.
type link struct {
	*connection
	address   *address
	hello     *pb.ServerHello // the last one, or nil
	node      uint64          // before the hello, the expected one or zero
	isReused  bool            // It has waited in the pool, so its credentials may be outdated.
	roundTrip time.Duration   // an upper estimate, from the times that the hello and Status took

	// These fields serve the link in use.
	lastID     uint32
	pending    map[uint32]request
	owed       int // pending requests that the node should answer at once
	owedSince  time.Time
	heardAt    time.Time
	isAccepted bool      // The cluster has served a request, so the identity works.
	testID     uint32    // of the unanswered ping of testLiveness, or 0
	membersAt  time.Time // when the node was last asked for the members

	// Only the pool uses the rest. The times are those of Client.clock.
	state       linkState
	dialedAt    time.Duration
	answeredAt  time.Duration
	since       time.Duration // when it was dialed or polled
	dueAt       time.Duration // when to poll it if it is a spare, and otherwise when to close it
	overdueAt   time.Duration // From then on, it counts as absent.
	relayAt     time.Duration // until when it must not relay to the leader that it has failed to reach
	isShort     bool          // the last dial that its address may have
	isAwaited   bool          // The node has begun to answer, so a second dial would not help.
	isUnheard   bool          // It is a spare, and has not answered in this search.
	isOutdated  bool          // A connection with newer credentials should replace it.
	isSuccessor bool          // It should replace the link in use.
}

// A request awaits its reply, which is a *pb.Error or has the type in messageOf. If the link
// closes first, onReply is never called.
type request struct {
	op      opcode
	onReply func(proto.Message)
}

func newLink(a *address, now time.Duration) *link {
	return &link{address: a, dialedAt: now, since: now, dueAt: never, overdueAt: never, relayAt: -never}
}

// renewed returns a spare for the same connection, without the pending requests.
func (l *link) renewed(now time.Duration) *link {
	spare := newLink(l.address, now)
	spare.connection, spare.hello, spare.node, spare.roundTrip = l.connection, l.hello, l.node, l.roundTrip
	spare.state, spare.dueAt = stateSpare, now
	return spare
}

func (l *link) offers(feature uint64) bool { return l.hello.Features&feature != 0 }

// isRelay reports whether the node would have to forward requests to the leader.
func (l *link) isRelay() bool { return l.hello.Leader.GetNodeId() != l.hello.NodeId }

// maySucceed reports whether a session can move here. It belongs to its principal, if it has one.
func (l *link) maySucceed(used *link) bool {
	principal, before := string(l.hello.Principal), string(used.hello.Principal)
	return l.hello.Leader.GetNodeId() != 0 && principal != "" && (principal == before || before == "")
}

func (l *link) onPolled(patience, now time.Duration) {
	l.state, l.since, l.overdueAt, l.dueAt = statePolled, now, now+patience, now+pollTimeout+l.roundTrip
}

func (l *link) onHello(hello *pb.ServerHello, now time.Duration) {
	l.isReused = l.hello != nil
	if !l.isReused {
		l.address.node, l.roundTrip = hello.NodeId, min((now-l.dialedAt)/2, roundTripMax)
	} else if hello.Leader.GetNodeId() != l.hello.Leader.GetNodeId() {
		l.relayAt = -never
	}
	l.hello, l.node, l.answeredAt = hello, hello.NodeId, now
	l.state, l.dueAt, l.overdueAt, l.isUnheard = stateAnswered, never, never, false
}

func (l *link) send(op opcode, message proto.Message, onReply func(proto.Message)) {
	for isUsed := true; isUsed; {
		l.lastID++
		_, isUsed = l.pending[l.lastID]
		isUsed = isUsed || l.lastID == 0
	}
	l.pending[l.lastID] = request{op, onReply}
	if op != opWatch {
		if l.owed++; l.owed == 1 {
			l.owedSince = time.Now()
		}
	}
	if len(l.out) == 0 {
		notify(l.wake)
	}
	l.out = appendFrame(l.out, op, 0, l.lastID, message)
}

// take removes the request that f replies to.
func (l *link) take(f frame) (request, bool) {
	r, ok := l.pending[f.id]
	if !ok || r.op != f.op {
		return request{}, false
	}
	delete(l.pending, f.id)
	if r.op != opWatch {
		l.owed--
	}
	return r, true
}

// isSilent reports whether the node has owed a reply for so long, and has sent nothing meanwhile.
func (l *link) isSilent(timeout time.Duration) bool {
	return l.owed > 0 && time.Since(l.owedSince) > timeout && time.Since(l.heardAt) > timeout
}

// testLiveness tells a leader with a slow disk from a dead one. It sends a ping without a session,
// which a leader refuses at once.
func (l *link) testLiveness() {
	if l.testID == 0 {
		l.send(opPing, &pb.PingRequest{}, nil)
		l.testID = l.lastID
	}
}
