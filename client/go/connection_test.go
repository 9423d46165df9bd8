package lockd

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// follower returns the script of a node that names a leader, and supports these features.
func follower(leader string, features uint64) script {
	return func(request proto.Message) proto.Message {
		if hello, ok := request.(*pb.ClientHello); ok {
			return &pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, ClusterId: 5, NodeId: 2, Features: hello.Features & features,
				Leader: &pb.LeaderHint{NodeId: 1, ClientAddress: []byte(leader)}}
		}
		return nil
	}
}

// countWarnings counts the client's future warnings that contain a text.
func countWarnings(client *Client, text string) *atomic.Int64 {
	count := new(atomic.Int64)
	client.config.Logf = func(format string, args ...any) {
		if strings.Contains(fmt.Sprintf(format, args...), text) {
			count.Add(1)
		}
	}
	return count
}

func TestRelayServesUntilTheLeaderIsReachable(t *testing.T) {
	t.Parallel()
	leader := newFakeNode(t, always[*pb.ClientHello](silence))
	relay := newFakeNode(t, follower(leader.address(), featureRelay))
	lock := hold(t, relay.client, "a")
	leader.setScript(usual)
	received[*pb.AttachSessionRequest](t, leader, 1)
	expect(t, lock.Unlock())
	received[*pb.ReleaseRequest](t, leader, 1)
}

func TestKeptLinkRepeatsRequestsAndIsReplacedAfterADenial(t *testing.T) {
	t.Parallel()
	for _, attached := range []proto.Message{&pb.AttachSessionReply{}, refusal(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED)} {
		isPolled, isFirst := false, true
		node := newFakeNode(t, func(request proto.Message) proto.Message {
			switch request := request.(type) {
			case *pb.ClientHello:
				isPolled = request.Magic == 0
				return &pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, ClusterId: 5, NodeId: 1, Leader: &pb.LeaderHint{NodeId: 1}, Features: featurePoll}
			case *pb.AttachSessionRequest:
				if isPolled {
					isFirst = false
					return attached
				}
			case *pb.ReleaseRequest:
				if isFirst { // On a busy machine, a dial can overtake the poll.
					return refusal(pb.ErrorCode_ERROR_CODE_NOT_LEADER)
				}
			}
			return nil
		})
		expect(t, hold(t, node.client, "a").Unlock())
	}
}

func TestHelloOnTheLinkInUseIsSkipped(t *testing.T) {
	t.Parallel()
	client := newFakeNode(t, usual).client
	hold(t, client, "a")
	client.mu.Lock()
	defer client.mu.Unlock()
	l := client.link
	heardAt := l.heardAt
	client.onFrame(l, frame{op: opHello, message: l.hello}, heardAt.Add(time.Second))
	if client.link != l || l.heardAt != heardAt {
		t.Error("the hello has ended the link, or counts as a reply of the leader")
	}
}

func TestHolderPassesFrozenNodesBehindABalancer(t *testing.T) {
	t.Parallel()
	hidden := newFakeNode(t, always[*pb.ClientHello](silence))
	relay := follower(hidden.address(), featureRelay)
	balancer := newFakeNode(t, relay)
	lock := hold(t, balancer.client, "a")
	balancer.setScript(replies[*pb.ClientHello](silence, silence, silence).and(relay))
	breakConnection(balancer.client)
	expect(t, lock.Unlock())
	for _, hello := range received[*pb.ClientHello](t, balancer, 5) {
		if hello.Features&featureRelay == 0 {
			t.Fatal("a hello does not ask for a relay")
		}
	}
}

func TestFrozenAddressOfANameDoesNotHideTheOthers(t *testing.T) {
	t.Parallel()
	for _, ips := range [][]string{{"127.0.0.1", "127.0.0.2"}, {"127.0.0.2", "127.0.0.1"}} {
		_, port, _ := net.SplitHostPort(freeAddress(t))
		for i, script := range []script{always[*pb.ClientHello](silence), usual} {
			listener, err := net.Listen("tcp", net.JoinHostPort(ips[i], port))
			expect(t, err)
			newFakeNodeAt(t, listener, script)
		}
		client, first, second := newClient(t, Config{Endpoints: []string{"nodes.test:" + port}}), ips[0], ips[1]
		client.dialer.lookUp = func(context.Context, string) ([]string, error) { return []string{first, second}, nil }
		hold(t, client, "a")
	}
}

func TestOneSlowHelloDoesNotSlowDownTheNextSearch(t *testing.T) {
	t.Parallel()
	var first sync.Once
	client := newFakeNode(t, func(proto.Message) proto.Message {
		first.Do(func() { time.Sleep(3 * roundTripMax) })
		return nil
	}).client
	hold(t, client, "a")
	await(t, "the estimate of the round trip falls", func() bool {
		client.mu.Lock()
		defer client.mu.Unlock()
		client.link.membersAt = time.Time{} // On a busy machine, one Status can be slow too.
		return client.link.roundTrip < roundTripMax
	})
}

func TestHolderFindsTheMembersIfItsOnlyEndpointFreezes(t *testing.T) {
	t.Parallel()
	member := newFakeNode(t, usual)
	status := &pb.StatusReply{Members: []*pb.MemberRecord{{}, {ClientAddress: []byte(member.address())}}}
	endpoint := newFakeNode(t, always[*pb.StatusRequest](status))
	lock := hold(t, endpoint.client, "a")
	endpoint.client.mu.Lock()
	endpoint.client.slowdown = 1
	endpoint.client.mu.Unlock()
	endpoint.setScript(func(proto.Message) proto.Message { return silence })
	expect(t, lock.Unlock())
	received[*pb.ReleaseRequest](t, member, 1)
}

func TestMoveToTheLeaderRepeatsOnlyUnansweredRequests(t *testing.T) {
	t.Parallel()
	leader := newFakeNode(t, always[*pb.ClientHello](silence))
	relay := newFakeNode(t, follower(leader.address(), featureRelay).and(always[*pb.GetLockRequest](silence)).
		and(replies[*pb.AcquireRequest](&pb.AcquireReply{Result: pb.AcquireResult_ACQUIRE_RESULT_QUEUED}, silence)))
	start(background, relay.client, "queued")
	received[*pb.AcquireRequest](t, relay, 1)
	unanswered, read := start(background, relay.client, "unanswered"), make(chan error, 1)
	go func() { read <- errorOf(relay.client.Read(background, "a")) }()
	sent := received[*pb.AcquireRequest](t, relay, 2)[1]
	received[*pb.GetLockRequest](t, relay, 1)
	leader.setScript(usual)
	expect(t, receive(t, unanswered))
	expect(t, receive(t, read))
	repeated, cancels := received[*pb.AcquireRequest](t, leader, 1), received[*pb.CancelRequest](t, leader, 0)
	if len(repeated) != 1 || repeated[0].Mutation.Sequence != sent.Mutation.Sequence || len(cancels) > 0 {
		t.Error("the leader got", repeated, cancels)
	}
}

func TestFollowerWithoutTheFeatureIsNoRelay(t *testing.T) {
	t.Parallel()
	leader := newFakeNode(t, replies[*pb.ClientHello](silence))
	node := newFakeNode(t, follower(leader.address(), 0))
	expect(t, hold(t, node.client, "a").Unlock())
	if opens := received[*pb.OpenSessionRequest](t, node, 0); len(opens) > 0 {
		t.Error("the follower got", opens)
	}
}

// A new connection would start the slow open again.
func TestLeaderThatAnswersPingsKeepsItsLink(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, always[*pb.OpenSessionRequest](silence).
		and(always[*pb.PingRequest](refusal(pb.ErrorCode_ERROR_CODE_NOT_ATTACHED))))
	node.client.slowdown, node.client.config.Timeout = 1, 1
	start(background, node.client, "a")
	await(t, "one connection outlasts many pings", func() bool {
		node.mu.Lock()
		defer node.mu.Unlock()
		pings := 0
		for _, request := range node.requests {
			if _, isPing := request.(*pb.PingRequest); isPing {
				pings++
			} else {
				pings = 0
			}
		}
		return pings >= 10
	})
}

func TestWaitsFailIfTheClusterIsReplaced(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	expect(t, hold(t, node.client, "a").Unlock())
	node.setScript(always[*pb.ClientHello](&pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, ClusterId: 6}))
	breakConnection(node.client)
	expectText(t, node.client.Election("a").Observe(background, nil), ErrUnavailable, "another cluster")
	expectText(t, receive(t, start(background, node.client, "a")), ErrUnavailable, "another cluster")
}

func TestAdvertisedAddressMayHaveTheCertificateOfAnEndpoint(t *testing.T) {
	t.Parallel()
	file := newCertificates(t)
	listen := func(address string, file func(string) string, script script) string {
		certificate, err := tls.LoadX509KeyPair(file("node.crt"), file("node.key"))
		expect(t, err)
		listener, err := tls.Listen("tcp", address, &tls.Config{Certificates: []tls.Certificate{certificate}})
		expect(t, err)
		return newFakeNodeAt(t, listener, script).address()
	}
	leader := listen("127.0.0.2:0", file, usual)
	endpoint := listen("127.0.0.1:0", file, follower(leader, 0))
	client := newClient(t, Config{Endpoints: []string{endpoint}, CAFile: file("authority.crt")})
	hold(t, client, "a")

	expectRefusal := func(client *Client, address, text string) {
		await(t, "the dial fails with: "+text, func() bool {
			ignore := func() {}
			_, _, err := client.dialer.dial(background, dial{address: address, onShortage: ignore, onConnected: ignore, onHandshake: ignore})
			return strings.Contains(fmt.Sprint(err), text)
		})
	}
	expectRefusal(client, listen("127.0.0.2:0", newCertificates(t), usual), "unknown authority")
	expectRefusal(newClient(t, Config{Endpoints: []string{endpoint, leader}, CAFile: file("authority.crt")}), leader, "not 127.0.0.2")
}

func TestObserverWarnsOfAnOutage(t *testing.T) {
	t.Parallel()
	node, isFrozen := newFreezingNode(t)
	warnings := countWarnings(node.client, "still waiting for the cluster")
	ctx, stop := context.WithCancel(background)
	defer stop()
	go node.client.Election("a").Observe(ctx, func(Leader) { isFrozen.Store(true) })
	await(t, "the client warns", func() bool { return warnings.Load() > 0 })
}
