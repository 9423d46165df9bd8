package lockd

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// newFreezingNode returns a node that stops replying, even to hellos, while the flag is set.
func newFreezingNode(t *testing.T) (*fakeNode, *atomic.Bool) {
	isFrozen := new(atomic.Bool)
	node := newFakeNode(t, func(proto.Message) proto.Message {
		if isFrozen.Load() {
			return silence
		}
		return nil
	})
	node.client.slowdown, node.client.config.Timeout = 1, 100*time.Millisecond
	return node, isFrozen
}

func TestShortWaitsConnectAlthoughAnEndpointIsSilent(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	expect(t, err)
	defer silent.Close()
	client := newFakeNode(t, usual).client
	book := &client.pool.book
	book.endpoints = append(book.endpoints, &address{endpoint: silent.Addr().String(), isEndpoint: true})
	await(t, "a request succeeds", func() bool {
		time.Sleep(stragglerTimeout)
		ctx, cancel := context.WithTimeout(background, stragglerTimeout/3)
		defer cancel()
		return receive(t, start(ctx, client, "a")) == nil
	})
}

func TestFrozenLeaderIsReported(t *testing.T) {
	t.Parallel()
	node, isFrozen := newFreezingNode(t)
	var isReported atomic.Bool
	node.client.config.Logf = func(format string, args ...any) {
		if strings.Contains(fmt.Sprintf(format, args...), "still waiting for the cluster") {
			isReported.Store(true)
		}
	}
	hold(t, node.client, "a")
	isFrozen.Store(true)
	start(background, node.client, "b")
	await(t, "the client warns", isReported.Load)
}

func TestReadsDoNotPileUpAtAFrozenLeader(t *testing.T) {
	t.Parallel()
	node, isFrozen := newFreezingNode(t)
	client := node.client
	hold(t, client, "a")
	isFrozen.Store(true)
	results := make(chan error)
	for i := 0; i < 2*pendingMax; i++ {
		go func() { results <- errorOf(client.Election("a").Leader(background)) }()
	}
	for i := 0; i < 2*pendingMax; i++ {
		expect(t, receive(t, results), ErrUnavailable)
	}
	client.mu.Lock()
	defer client.mu.Unlock()
	if count := len(client.link.pending); count > pendingMax+100 { // The rest are keep-alives and a ping.
		t.Errorf("%d requests are pending", count)
	}
}

// A new connection would cost the slow leader an attach, and a copy of each unanswered request.
func TestReplyOfASlowLeaderEndsTheSearch(t *testing.T) {
	t.Parallel()
	var node *fakeNode
	isSlow, redialed := false, make(chan struct{}, 1)
	node = newFakeNode(t, func(request proto.Message) proto.Message {
		switch request.(type) {
		case *pb.AcquireRequest:
			isSlow = true
			node.mu.Unlock()
			<-redialed
			node.mu.Lock()
		case *pb.ClientHello:
			if isSlow {
				notify(redialed)
				return silence
			}
		}
		return nil
	})
	client := node.client
	client.slowdown, client.config.Timeout = 1, 100*time.Millisecond
	hold(t, client, "a")
	client.mu.Lock()
	defer client.mu.Unlock()
	if client.pool.isSearching() && client.isLinkHealthy() {
		t.Error("the search continues")
	}
}
