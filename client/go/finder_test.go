package lockd

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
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
			return &pb.ServerHello{Magic: magic, Version: 1, ClusterId: 5, NodeId: 2, Features: hello.Features & features,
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

func leaderLink() *link {
	return &link{hello: &pb.ServerHello{ClusterId: 5, NodeId: 1, Leader: &pb.LeaderHint{NodeId: 1}}}
}

func relayLink(leader string) *link {
	return &link{hello: follower(leader, featureRelay)(&pb.ClientHello{Features: featureRelay}).(*pb.ServerHello), leader: leader}
}

// A network plays the dials of a finder in simulated time.
type network struct {
	finder
	now       time.Duration
	helloTime time.Duration
	reach     func(address string) *link // returns nil if the node is silent
	open      []openDial
	dialed    []string
	openMax   int
}

type openDial struct {
	dial
	ctx    context.Context
	endsAt time.Duration
	link   *link
	err    error
}

func newNetwork(reach func(string) *link, endpoints ...string) *network {
	n := &network{reach: reach, helloTime: time.Millisecond}
	n.finder = newFinder(&Config{Endpoints: endpoints}, func(ctx context.Context, d dial) {
		open := openDial{d, ctx, n.now + d.limit, nil, context.DeadlineExceeded}
		if l := n.reach(d.address); l != nil && n.helloTime < d.limit {
			l.wasKept = d.kept != nil
			l.address, l.roundTrip = d.address, n.helloTime/3
			l.socket, _ = net.Pipe()
			open.endsAt, open.link, open.err = n.now+n.helloTime, l, nil
		}
		if n.open = append(n.open, open); d.kept == nil {
			n.dialed = append(n.dialed, d.address)
		}
	})
	return n
}

// run calls step every millisecond. It returns the first link that is found in time, or nil.
func (n *network) run(limit time.Duration, step func() *link) (found *link) {
	for end := n.now + limit; found == nil && n.now < end; n.now += time.Millisecond {
		open := n.open
		n.open = nil
		for _, d := range open {
			if d.ctx.Err() == nil && n.now >= d.endsAt {
				found = n.onResult(d.dial, d.link, d.err, n.now)
			} else if d.ctx.Err() == nil {
				n.open = append(n.open, d)
			}
		}
		if found == nil {
			found = step()
		}
		if len(n.open) > n.openMax {
			n.openMax = len(n.open)
		}
	}
	return found
}

func (n *network) find(t *testing.T, limit time.Duration) *link {
	t.Helper()
	found := n.run(limit, func() *link {
		found, err := n.search(n.now)
		expect(t, err)
		return found
	})
	if found == nil {
		t.Fatal("no link within", limit, "after dials to", n.dialed)
	}
	return found
}

// balancer passes so many dials to a frozen node, and the rest to a relay. Other addresses are silent.
func balancer(frozen int) func(string) *link {
	return func(address string) *link {
		if address != "balancer" {
			return nil
		} else if frozen--; frozen >= 0 {
			return nil
		}
		return relayLink("hidden")
	}
}

func TestFirstContactRedialsASilentEndpoint(t *testing.T) {
	newNetwork(balancer(3), "balancer").find(t, 800*time.Millisecond)
}

func TestFirstContactPrefersTheLeaderAndHardlyWaitsForAFrozenNode(t *testing.T) {
	for i := 0; i < 20; i++ { // The order of the endpoints is random.
		nodes := map[string]*link{"relay": relayLink("leader"), "leader": leaderLink()}
		n := newNetwork(func(address string) *link { return nodes[address] }, "frozen", "relay", "leader")
		if n.find(t, 250*time.Millisecond) != nodes["leader"] || len(n.dialed) != 3 {
			t.Fatal("the client does not use the probe's connection to the leader:", n.dialed)
		}
	}
}

func TestBalancerIsTriedEightTimesInThreeSecondsWithFourOpenDials(t *testing.T) {
	n := newNetwork(balancer(0), "balancer")
	relay := n.find(t, time.Second)
	n.reach, n.learned = balancer(7), []string{"hidden", "hidden too"}
	n.onLost(relay, "reset", relay.leader, n.now)
	n.find(t, 3*time.Second)
	if n.openMax != 4 || n.dialed[1] != "hidden" || !contains(n.dialed, "hidden too") {
		t.Error(n.openMax, "dials were open, of", n.dialed)
	}
}

func TestHeadStartOfAHintGrowsWithTheBackoff(t *testing.T) {
	n := newNetwork(balancer(0), "balancer")
	for i := 0; i < 6; i++ {
		relay := n.find(t, 2*time.Second)
		n.onLost(relay, "reset", relay.leader, n.now)
	}
	n.helloTime, n.reach = 600*time.Millisecond, func(string) *link { return leaderLink() }
	n.dialed = nil
	if n.find(t, 2*time.Second); len(n.dialed) != 1 {
		t.Error("a near relay that does not work would hide the leader:", n.dialed)
	}
}

func TestBusyNodeMayTakeSecondsForAHello(t *testing.T) {
	n := newNetwork(balancer(0), "balancer")
	n.find(t, time.Second)
	n.helloTime = 4500 * time.Millisecond
	n.find(t, 4600*time.Millisecond)
}

func TestDistantClientPassesFrozenNodesBehindABalancer(t *testing.T) {
	n := newNetwork(balancer(0), "balancer")
	n.helloTime = 1500 * time.Millisecond
	n.onLost(n.find(t, 1600*time.Millisecond), "reset", "", n.now)
	n.reach = balancer(2)
	n.find(t, 2100*time.Millisecond)
}

func TestRelayedClientMovesOnlyToTheLeaderAndTriesEverMoreRarely(t *testing.T) {
	n := newNetwork(func(string) *link { return relayLink("leader") }, "relay")
	n.find(t, time.Second)
	move := func() *link {
		n.moveToLeader(n.now)
		return nil
	}
	if found := n.run(2*time.Minute, move); found != nil || len(n.dialed) < 1+7 || len(n.dialed) > 1+13 {
		t.Error("the client has found", found, "after dials to", n.dialed)
	}
	n.reach = func(string) *link { return leaderLink() }
	if n.run(movePauseMax+time.Second, move) == nil {
		t.Error("the client does not move")
	}
}

// polled returns nodes that offer polls, except the silent ones. Their hosts are single letters.
// A balancer leads to "a:1".
func polled(leader string, silent ...string) func(string) *link {
	return func(address string) *link {
		if contains(silent, address) {
			return nil
		} else if address == "balancer" {
			address = "a:1"
		}
		hello := &pb.ServerHello{Magic: magic, Version: 1, ClusterId: 5, NodeId: uint64(address[0]), Features: featureRelay | featurePoll}
		if leader != "" {
			hello.Leader = &pb.LeaderHint{NodeId: uint64(leader[0]), ClientAddress: []byte(leader)}
		}
		l := &link{}
		l.onHello(frame{message: hello})
		return l
	}
}

// loseLeader returns a network in which "a:1" has led three members, and has just stepped down.
func loseLeader(t *testing.T, endpoint string, reach func(string) *link) *network {
	n := newNetwork(polled("a:1"), endpoint)
	l := n.find(t, time.Second)
	n.members, n.learned, n.dialed, n.reach = []string{"a:1", "b:1", "c:1"}, []string{"b:1", "c:1"}, nil, reach
	n.onLost(l, "no leader", "", n.now)
	n.takeBack(l, n.now)
	return n
}

func (n *network) searchInVain(t *testing.T, limit time.Duration) {
	t.Helper()
	if n.run(limit, func() *link { found, _ := n.search(n.now); return found }) != nil {
		t.Fatal("a node without a leader was chosen")
	}
}

func TestOutageCostsOnlyTheDialsToAMajority(t *testing.T) {
	n := loseLeader(t, "a:1", polled(""))
	n.searchInVain(t, 9*time.Second)
	n.reach = polled("b:1")
	if found := n.find(t, time.Second); found.address != "b:1" || len(n.dialed) != 1 {
		t.Error("the client has found", found.address, "after dials to", n.dialed)
	}
}

func TestTwoNodesAreNoMajorityWithoutTheMemberList(t *testing.T) {
	n := newNetwork(polled("", "c:1"), "a:1", "b:1", "c:1")
	n.searchInVain(t, 6*time.Second)
	n.reach = func(address string) *link {
		if address == "c:1" {
			return polled(address)(address)
		}
		return polled("")(address)
	}
	n.find(t, 3*time.Second)
}

func TestBalancerThatLeadsToTheSameNodeIsDialedEverMoreRarely(t *testing.T) {
	n := loseLeader(t, "balancer", polled(""))
	n.learned = nil
	if n.searchInVain(t, 8*time.Second); len(n.dialed) < 5 || len(n.dialed) > 10 || len(n.open) != 1 {
		t.Error(len(n.open), "connections are open after dials to", n.dialed)
	}
}

func TestKeptLinkThatFallsSilentIsReplaced(t *testing.T) {
	n := loseLeader(t, "a:1", polled("", "a:1", "b:1", "c:1"))
	n.searchInVain(t, time.Second)
	n.reach = polled("a:1", "b:1", "c:1")
	n.find(t, 600*time.Millisecond)
}

func TestDirectClientGivesTheLeaderOneRoundBeforeItTakesARelay(t *testing.T) {
	for chosen, reach := range map[string]func(string) *link{"b:1": polled("b:1"), "a:1": polled("b:1", "b:1", "c:1")} {
		n := loseLeader(t, "a:1", reach)
		if found := n.find(t, 400*time.Millisecond); found.address != chosen || contains(n.dialed, "a:1") {
			t.Error("the client has found", found.address, "after dials to", n.dialed)
		}
	}
}

func TestSlowLeaderIsSparedAnEarlyMove(t *testing.T) {
	n := loseLeader(t, "a:1", polled("b:1", "b:1", "c:1"))
	n.find(t, time.Second)
	n.reach = polled("b:1")
	move := func() *link {
		n.moveToLeader(n.now)
		return nil
	}
	if n.run(14*time.Second, move) != nil || n.run(17*time.Second, move) == nil {
		t.Error("the client has not moved between 15 and 30 s, after dials to", n.dialed)
	}
}

func TestKeptLinkRepeatsRequestsAndIsReplacedAfterADenial(t *testing.T) {
	t.Parallel()
	for _, attached := range []proto.Message{&pb.AttachSessionReply{}, refusal(pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED)} {
		isPolled, isFirst := false, true
		node := newFakeNode(t, func(request proto.Message) proto.Message {
			switch request := request.(type) {
			case *pb.ClientHello:
				isPolled = request.Magic == 0
				hello := polled("a")("a").hello
				hello.Leader.ClientAddress = nil
				return hello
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
	client := newFakeNode(t, func(request proto.Message) proto.Message {
		if _, isHello := request.(*pb.ClientHello); isHello {
			time.Sleep(roundTripMax)
		}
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

func TestOldFollowerIsNoRelay(t *testing.T) {
	t.Parallel()
	leader := newFakeNode(t, replies[*pb.ClientHello](silence))
	old := newFakeNode(t, follower(leader.address(), 0))
	expect(t, hold(t, old.client, "a").Unlock())
	if opens := received[*pb.OpenSessionRequest](t, old, 0); len(opens) > 0 {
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
	node.setScript(always[*pb.ClientHello](&pb.ServerHello{Magic: magic, Version: 1, ClusterId: 6}))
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
			return strings.Contains(fmt.Sprint(errorOf(client.dialer.dial(background, dial{address: address, limit: testTimeout}))), text)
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
