package lockd

import (
	"context"
	"crypto/tls"
	"fmt"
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

func TestFrozenFollowerDelaysTheFirstSearchOnlyByTheProbe(t *testing.T) {
	t.Parallel()
	const frozen = "127.0.0.1:1" // The test plays the dials, so nothing connects.
	leader := &link{address: "127.0.0.1:2", clusterID: 5, isLeader: true}
	f := &newClient(t, Config{Endpoints: []string{frozen, leader.address}}).finder
	s := f.start(nil)
	if s.due[leader.address].After(s.started) {
		t.Error("the leader's dial waits for the follower's")
	}
	expect(t, errorOf(f.step(s, dialResult{address: leader.address, link: leader})))
	if wait := f.dialDue(s); wait > 250*time.Millisecond {
		t.Error("the probe waits for", wait)
	}
	s.probeEnd = time.Now()
	if found, err := f.step(s, dialResult{}); found != leader {
		t.Error("the search does not use the probe's connection:", found, err)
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
	await(t, "one connection outlasts a search", func() bool {
		node.mu.Lock()
		defer node.mu.Unlock()
		pings, hasSearched := 0, false
		for _, request := range node.requests {
			switch request.(type) {
			case *pb.OpenSessionRequest:
				pings, hasSearched = 0, false
			case *pb.ClientHello:
				pings, hasSearched = 0, true
			case *pb.PingRequest:
				pings++
			}
		}
		return hasSearched && pings >= 3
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
			return strings.Contains(fmt.Sprint(client.finder.dialer.dial(background, target{address: address}).err), text)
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
