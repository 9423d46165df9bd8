package lockd

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"lockd/internal/pb"
)

// A script replaces the usual reply of a fakeNode. It returns nil to keep that reply.
type script func(request proto.Message) proto.Message

var silence, hangUp proto.Message = &emptypb.Empty{}, &emptypb.Empty{}

// A fakeNode is a leader that grants every lock. It produces replies that real nodes send rarely.
type fakeNode struct {
	client *Client
	asleep atomic.Int64 // added to the client's lease clock

	mu       sync.Mutex
	script   script
	requests []proto.Message
}

func newFakeNode(t *testing.T, script script) *fakeNode {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect(t, err)
	return newFakeNodeAt(t, listener, script)
}

func newFakeNodeAt(t *testing.T, listener net.Listener, script script) *fakeNode {
	t.Cleanup(func() { listener.Close() })
	n := &fakeNode{script: script, client: newClient(t, Config{Endpoints: []string{listener.Addr().String()}})}
	n.client.slowdown = 100 // A redial on a busy machine would lose scripted replies.
	n.client.clock = func() time.Duration { return leaseClock() + time.Duration(n.asleep.Load()) }
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			go n.serve(socket)
		}
	}()
	return n
}

func (n *fakeNode) address() string { return n.client.config.Endpoints[0] }

func (n *fakeNode) setScript(script script) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.script = script
}

func (n *fakeNode) suspend(d time.Duration) { n.asleep.Add(int64(d)) }

func (n *fakeNode) serve(socket net.Conn) {
	defer socket.Close()
	for header := make([]byte, headerBytes); ; {
		if _, err := io.ReadFull(socket, header); err != nil {
			return
		}
		op, payload := opcode(header[8]), make([]byte, binary.LittleEndian.Uint32(header)-headerBytes)
		request, reply := usualExchange(op)
		if _, err := io.ReadFull(socket, payload); err != nil || proto.Unmarshal(payload, request) != nil {
			return
		}
		n.mu.Lock()
		n.requests = append(n.requests, request)
		if scripted := n.script(request); scripted != nil {
			reply = scripted
		}
		n.mu.Unlock()
		flags := byte(flagReply)
		if _, isError := reply.(*pb.Error); isError {
			flags |= flagError
		}
		if reply == hangUp {
			return
		} else if reply != silence {
			socket.Write(appendFrame(nil, op, flags, binary.LittleEndian.Uint32(header[12:]), reply))
		}
	}
}

func usualExchange(op opcode) (request, reply proto.Message) {
	switch op {
	case opHello:
		return &pb.ClientHello{}, &pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, ClusterId: 5, NodeId: 1, Leader: &pb.LeaderHint{NodeId: 1}}
	case opOpen:
		return &pb.OpenSessionRequest{}, &pb.OpenSessionReply{SessionId: 17}
	case opAttach:
		return &pb.AttachSessionRequest{}, &pb.AttachSessionReply{}
	case opKeepAlive:
		return &pb.KeepAliveRequest{}, &pb.KeepAliveReply{}
	case opAbandon:
		return &pb.AbandonSessionRequest{}, &pb.AbandonSessionReply{}
	case opPing:
		return &pb.PingRequest{}, &pb.PingReply{}
	case opStatus:
		return &pb.StatusRequest{}, &pb.StatusReply{}
	case opGetLock:
		return &pb.GetLockRequest{}, &pb.GetLockReply{}
	case opAcquire:
		return &pb.AcquireRequest{}, &pb.AcquireReply{Result: pb.AcquireResult_ACQUIRE_RESULT_GRANTED, Grant: &pb.Grant{Token: 42}}
	case opRelease:
		return &pb.ReleaseRequest{}, &pb.ReleaseReply{Result: pb.ReleaseResult_RELEASE_RESULT_RELEASED}
	case opCancel:
		return &pb.CancelRequest{}, &pb.CancelReply{Result: pb.CancelResult_CANCEL_RESULT_CANCELLED}
	}
	return &emptypb.Empty{}, &emptypb.Empty{}
}

// received returns the requests of one type, once there are at least so many.
func received[T proto.Message](t *testing.T, n *fakeNode, least int) (found []T) {
	t.Helper()
	await(t, fmt.Sprintf("the node has %d of %T", least, found), func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		found = nil
		for _, request := range n.requests {
			if each, ok := request.(T); ok {
				found = append(found, each)
			}
		}
		return len(found) >= least
	})
	return found
}

// replies returns a script that answers the first requests of one type.
func replies[T proto.Message](messages ...proto.Message) script {
	return func(request proto.Message) (reply proto.Message) {
		if _, ok := request.(T); ok && len(messages) > 0 {
			reply, messages = messages[0], messages[1:]
		}
		return reply
	}
}

// always returns a script that answers all requests of one type.
func always[T proto.Message](reply proto.Message) script {
	return func(request proto.Message) proto.Message { return replies[T](reply)(request) }
}

func (first script) and(second script) script {
	return func(request proto.Message) proto.Message {
		if reply := first(request); reply != nil {
			return reply
		}
		return second(request)
	}
}

func refusal(code pb.ErrorCode) *pb.Error { return &pb.Error{Code: code} }

func usual(proto.Message) proto.Message { return nil }

func TestFirstCheckAfterSuspendReportsTheLoss(t *testing.T) {
	t.Parallel()
	for name, isLost := range map[string]func(*Lock, context.Context) bool{
		"Err":         func(l *Lock, _ context.Context) bool { return l.Err() != nil },
		"Unlock":      func(l *Lock, _ context.Context) bool { return l.Unlock() != nil },
		"Context.Err": func(_ *Lock, ctx context.Context) bool { return ctx.Err() != nil },
		"Context.Done": func(_ *Lock, ctx context.Context) bool {
			select {
			case <-ctx.Done():
				return true
			default:
				return false
			}
		},
	} {
		node := newFakeNode(t, usual)
		lock := hold(t, node.client, "a")
		ctx := lock.Context()
		node.suspend(node.client.config.TTL)
		if !isLost(lock, ctx) {
			t.Errorf("%s has not reported the loss", name)
		}
		expectText(t, lock.Err(), ErrLost, "this process did not run")
	}
}

func TestOnlyAWaiterWithoutAGracePingsABusyLeaderLess(t *testing.T) {
	t.Parallel()
	for _, each := range []struct {
		grace, sincePing time.Duration
		holds            int
		isDue            bool
	}{
		{sincePing: 4 * time.Second},
		{sincePing: 6 * time.Second, isDue: true},
		{sincePing: time.Second, holds: 1, isDue: true},
		{sincePing: time.Second, grace: 10 * time.Second, isDue: true},
	} {
		s := &session{client: &Client{config: Config{TTL: 10 * time.Second, Grace: each.grace}, link: &link{}},
			callers: 1, holds: each.holds, checkedAt: each.sincePing}
		s.onReply(opPing, &pb.PingReply{WaiterIntervalMs: 5000}, 0)
		if s.isPingDue() != each.isDue {
			t.Errorf("wrong decision for %+v", each)
		}
		if s.detach(); !s.isPingDue() {
			t.Errorf("the interval has outlived its connection for %+v", each)
		}
	}
}

func TestSuspendWakesWaitersAndLeavesTheSessionToExpire(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	lock := hold(t, node.client, "a")
	done := lock.Context().Done()
	node.suspend(node.client.config.TTL)
	receive(t, done)
	expect(t, lock.Unlock(), ErrLost)
	hold(t, node.client, "b")
	if opens := received[*pb.OpenSessionRequest](t, node, 2); string(opens[0].Nonce) == string(opens[1].Nonce) {
		t.Error("the new session has the old nonce")
	}
	if releases := received[*pb.ReleaseRequest](t, node, 0); len(releases) > 0 {
		t.Error("the lost lock was released:", releases)
	}
}

func TestUnlockOfALostLockReturnsAfterItsContextsAreCancelled(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	lock := hold(t, node.client, "a")
	derived, cancel := context.WithCancel(lock.Context())
	defer cancel()
	node.suspend(node.client.config.TTL)
	expect(t, lock.Unlock(), ErrLost)
	expect(t, derived.Err(), context.Canceled)
}

func TestDeadlineCountsFromSending(t *testing.T) {
	t.Parallel()
	var node *fakeNode
	node = newFakeNode(t, func(request proto.Message) proto.Message {
		switch request.(type) {
		case *pb.OpenSessionRequest:
			node.suspend(node.client.config.TTL / 2)
		case *pb.KeepAliveRequest, *pb.AttachSessionRequest:
			return silence
		}
		return nil
	})
	lock := hold(t, node.client, "a")
	node.suspend(node.client.config.TTL / 2)
	expect(t, lock.Err(), ErrLost)
	node.mu.Lock()
	node.script = usual
	node.mu.Unlock()
}

func TestDeadlineAllowsForSlewingWithoutARawClock(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, func(request proto.Message) proto.Message {
		if _, ok := request.(*pb.KeepAliveRequest); ok {
			return silence
		}
		return nil
	})
	node.client.isClockRaw = false
	lock := hold(t, node.client, "a")
	node.suspend(node.client.config.TTL / 10 * 9)
	expect(t, lock.Err(), ErrLost)
}

func TestNodeWithoutAClusterIDIsDialedAgain(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.ClientHello](
		&pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, NodeId: 1, Leader: &pb.LeaderHint{NodeId: 1}}))
	expect(t, hold(t, node.client, "a").Unlock())
	if hellos := received[*pb.ClientHello](t, node, 1); len(hellos) < 2 {
		t.Error("the client has used a node without a cluster id")
	}
}

func TestHelloNeedsAFeatureLevelButItsNodeMayStillBeApplyingItsLog(t *testing.T) {
	t.Parallel()
	atLevel := func(level uint32) script {
		_, hello := usualExchange(opHello)
		hello.(*pb.ServerHello).FeatureLevel = level
		return always[*pb.ClientHello](hello)
	}
	node := newFakeNode(t, atLevel(0))
	expectText(t, errorOf(node.client.Lock(background, "a")), ErrUnavailable, node.address()+": runs a version of lockd before 0.8.0")
	node.setScript(atLevel(1))
	expect(t, hold(t, node.client, "a").Unlock())
}

func TestLateRenewalRevivesNoLock(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	lock := hold(t, node.client, "a")
	// The keep-alive is sent before the deadline, and is answered after it.
	delay := node.client.config.TTL * 6 / 10
	node.mu.Lock()
	node.suspend(delay)
	node.script = func(request proto.Message) proto.Message {
		if _, ok := request.(*pb.KeepAliveRequest); ok {
			node.suspend(delay)
			delay = 0
		}
		return nil
	}
	node.mu.Unlock()
	receive(t, lock.Context().Done())
}

func TestGrantAfterTheDeadlineIsReturnedUnused(t *testing.T) {
	t.Parallel()
	var node *fakeNode
	isFirst := true
	node = newFakeNode(t, func(request proto.Message) proto.Message {
		if _, ok := request.(*pb.AcquireRequest); !ok || !isFirst {
			return nil
		}
		isFirst = false
		node.suspend(node.client.config.TTL)
		return &pb.AcquireReply{Result: pb.AcquireResult_ACQUIRE_RESULT_GRANTED, Grant: &pb.Grant{Token: 7, Previous: 1}}
	})
	// A renewal may make the first grant valid just before the caller looks.
	if lock := hold(t, node.client, "a"); lock.Token() == 7 {
		received[*pb.KeepAliveRequest](t, node, 1)
	} else if release := received[*pb.ReleaseRequest](t, node, 1)[0]; release.Token != 7 || !release.IsUnused {
		t.Error(release)
	}
}

func TestRetriesKeepTheirSequence(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.AcquireRequest](hangUp, silence, refusal(pb.ErrorCode_ERROR_CODE_NOT_LEADER),
		refusal(pb.ErrorCode_ERROR_CODE_STALE_EPOCH), refusal(pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED), refusal(99)))
	result := start(background, node.client, "a")
	received[*pb.AcquireRequest](t, node, 2)
	breakConnection(node.client)
	expect(t, receive(t, result))
	copies := received[*pb.AcquireRequest](t, node, 7)
	for _, each := range copies {
		if !proto.Equal(each, copies[0]) {
			t.Errorf("%v differs from %v", each, copies[0])
		}
	}
	if head := received[*pb.ReleaseRequest](t, node, 1)[0].Mutation; head.Sequence != 2 || head.AcknowledgedThrough != 1 {
		t.Error(head)
	}
	if hello := received[*pb.ClientHello](t, node, 6)[5]; hello.ClusterId != 5 {
		t.Error(hello)
	}
}

func TestGrantThatWasRevokedDuringAnOutageIsNotDelivered(t *testing.T) {
	t.Parallel()
	attach := &pb.AttachSessionReply{Marks: &pb.HoldMarks{RevokedAcquireIds: []uint64{1}},
		Outcomes: []*pb.AcquireOutcome{{AcquireId: 1, Result: pb.AcquireResult_ACQUIRE_RESULT_GRANTED, Grant: &pb.Grant{Token: 7}}}}
	node := newFakeNode(t, replies[*pb.AcquireRequest](hangUp).and(replies[*pb.AttachSessionRequest](attach)))
	if lock := hold(t, node.client, "a"); lock.Token() == 7 {
		t.Fatal("the revoked grant was delivered")
	}
	release := received[*pb.ReleaseRequest](t, node, 1)[0]
	if release.AcquireId != 1 || fmt.Sprint(release.Mutation.AcknowledgedAcquireIds) != "[1]" {
		t.Error(release)
	}
}

func TestInvalidResultsGrantNothing(t *testing.T) {
	t.Parallel()
	for _, reply := range []*pb.AcquireReply{{Result: 99}, {Result: pb.AcquireResult_ACQUIRE_RESULT_GRANTED}} {
		node := newFakeNode(t, replies[*pb.AcquireRequest](reply))
		expectText(t, receive(t, start(background, node.client, "a")), ErrUnavailable, "invalid result")
	}
}

func TestUnlockStopsWaitingAndTheReleaseContinues(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.ReleaseRequest](silence))
	result := start(background, node.client, "a")
	received[*pb.ReleaseRequest](t, node, 1)
	node.suspend(node.client.config.TTL) // An expiry after the call of Unlock is no loss.
	expect(t, receive(t, result))
	breakConnection(node.client)
	received[*pb.ReleaseRequest](t, node, 2)
}

// A program may exit as soon as Unlock returns. A logger that blocks must not block Unlock for ever.
func TestUnlockThatStopsWaitingIsLoggedBeforeItReturns(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.ReleaseRequest](silence))
	warnings := countWarnings(node.client, `the release of "a" is not confirmed`)
	count, end := node.client.config.Logf, make(chan struct{})
	defer close(end)
	node.client.config.Logf = func(format string, args ...any) {
		time.Sleep(50 * time.Millisecond)
		count(format, args...)
		<-end
	}
	result := start(background, node.client, "a")
	received[*pb.ReleaseRequest](t, node, 1)
	node.suspend(node.client.config.Timeout)
	expect(t, receive(t, result))
	if warnings.Load() != 1 {
		t.Error("Unlock has returned before its warning")
	}
	breakConnection(node.client) // The repeated release gets a reply, for which Close waits.
}

func TestResignationThatOutlastsTheSessionIsLogged(t *testing.T) {
	t.Parallel()
	for _, hasOtherLock := range []bool{false, true} {
		node := newFakeNode(t, replies[*pb.ReleaseRequest](silence))
		warnings := countWarnings(node.client, `the release of "a" is not confirmed`)
		if hasOtherLock {
			hold(t, node.client, "b")
		}
		result := make(chan error)
		go func() {
			result <- node.client.Election("a").Run(background, "", func(context.Context, *Lock) error { return nil })
		}()
		received[*pb.ReleaseRequest](t, node, 1)
		node.suspend(node.client.config.TTL)
		expect(t, receive(t, result))
		if warnings.Load() != 1 {
			t.Errorf("got %d warnings; other lock: %v", warnings.Load(), hasOtherLock)
		}
		breakConnection(node.client)
	}
}

func TestCloseDoesNotWaitForAnOpenIfNoNodeResponds(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, always[*pb.ClientHello](silence))
	node.client.config.Timeout = time.Hour
	result, closed := start(background, node.client, "a"), make(chan error)
	received[*pb.ClientHello](t, node, 1)
	go func() { closed <- node.client.Close() }()
	expect(t, receive(t, closed))
	expect(t, receive(t, result), ErrClosed)
}

func TestQuotaOfSessionsEndsATryAtOnce(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.OpenSessionRequest](&pb.Error{Code: pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED,
		LimitName: []byte("quota.sessions"), Message: []byte("the quota is 2")}))
	expectText(t, errorOf(node.client.TryLock(background, "a")), ErrUnavailable, "the quota is 2")
}

func TestStaleReleaseIsALoss(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.ReleaseRequest](&pb.ReleaseReply{Result: pb.ReleaseResult_RELEASE_RESULT_STALE}))
	expect(t, receive(t, start(background, node.client, "a")), ErrLost)
}

func TestRefusedAcquireDoesNotBlockReleases(t *testing.T) {
	t.Parallel()
	var isFull atomic.Bool
	node := newFakeNode(t, func(request proto.Message) proto.Message {
		if _, ok := request.(*pb.AcquireRequest); ok && isFull.Load() {
			return refusal(pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED)
		}
		return nil
	})
	const count = windowSize + 100
	var locks []*Lock
	for i := 0; i < count; i++ {
		locks = append(locks, hold(t, node.client, "a"))
	}
	isFull.Store(true)
	waiter := start(background, node.client, "b")
	received[*pb.AcquireRequest](t, node, count+2)
	for _, lock := range locks {
		go lock.Unlock()
	}
	for _, release := range received[*pb.ReleaseRequest](t, node, count) {
		if head := release.Mutation; head.Sequence > head.AcknowledgedThrough+windowSize {
			t.Fatal("outside the window:", head)
		}
	}
	isFull.Store(false)
	expect(t, receive(t, waiter))
}
