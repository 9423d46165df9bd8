package lockd

import (
	"net"
	"runtime"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// A link is a connection to a node after the hellos. One goroutine reads it, and one writes it.
type link struct {
	address   string
	identity  identity
	socket    net.Conn // closed instead of stream, because closing a TLS connection can block
	stream    net.Conn
	reader    frameReader
	roundTrip time.Duration // an upper estimate, from the times that the hello and Status took
	hello     *pb.ServerHello
	leader    string // the address that a follower has named, or ""
	wasKept   bool   // The hello is the reply to a poll.
	writer    sync.WaitGroup

	// Client.mu guards these fields.
	out        []byte
	wake       chan struct{} // signals that out has bytes
	closed     chan struct{}
	lastID     uint32
	pending    map[uint32]request
	owed       int // pending requests that the node should answer at once
	owedSince  time.Time
	heardAt    time.Time
	isAccepted bool      // The cluster has served a request, so the identity works.
	isPolled   bool      // A poll has taken over the connection.
	testID     uint32    // of the unanswered ping of testLiveness, or 0
	membersAt  time.Time // when the node was last asked for the members
}

// A request awaits its reply, which is a *pb.Error or has the type in messageOf. If the link
// closes first, onReply is never called.
type request struct {
	op      opcode
	onReply func(proto.Message)
}

func (l *link) isLeader() bool { return l.hello.Leader.GetNodeId() == l.hello.NodeId }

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

func (c *Client) writeLoop(l *link) {
	defer l.writer.Done()
	var batch []byte
	for {
		select {
		case <-l.wake:
		case <-l.closed:
			return
		}
		// Goroutines that are ready to run add their requests first, so that one write sends all.
		runtime.Gosched()
		c.mu.Lock()
		batch, l.out = l.out, batch[:0]
		c.mu.Unlock()
		if _, err := l.stream.Write(batch); err != nil {
			c.mu.Lock()
			c.disconnect(l, err.Error(), l.leader)
			c.mu.Unlock()
			return
		}
	}
}

func (c *Client) readLoop(l *link) {
	for {
		f, err := l.reader.next()
		c.mu.Lock()
		for now := time.Now(); err == nil && c.link == l; {
			if f.op != opWatch && f.op != opStatus { // A relaying node answers these without the leader.
				l.heardAt = now
			}
			c.onFrame(l, f)
			if !l.reader.hasFrame() {
				break
			}
			f, err = l.reader.next()
		}
		if err != nil {
			c.disconnect(l, describeNetworkError(err), l.leader)
		}
		if c.finder.isSearching() && c.isLinkHealthy() { // The node was only slow.
			c.finder.stop()
		}
		c.flush()
		if c.isClosing {
			notify(c.wake)
		}
		isCurrent := c.link == l
		c.mu.Unlock()
		if !isCurrent {
			return
		}
	}
}
