package lockd

import (
	"context"
	"testing"
	"time"

	"lockd/internal/pb"
)

// expectGivenBack takes a lock first, so that the node has received all earlier requests.
func expectGivenBack(t *testing.T, node *fakeNode, count int) {
	t.Helper()
	expect(t, hold(t, node.client, "later").Unlock())
	if got := received[*pb.AbandonSessionRequest](t, node, 0); len(got) != count {
		t.Fatalf("got %v instead of %d requests", got, count)
	}
}

func TestLostSessionIsGivenBackAfterItsLastUnlock(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.AbandonSessionRequest](hangUp,
		refusal(pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED), refusal(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT)))
	first, last := hold(t, node.client, "a"), hold(t, node.client, "b")
	node.suspend(node.client.config.TTL)
	expect(t, first.Unlock(), ErrLost)
	expect(t, first.Unlock(), ErrUnlocked)
	expectGivenBack(t, node, 0)
	expect(t, last.Unlock(), ErrLost)
	received[*pb.AbandonSessionRequest](t, node, 3)
	expectGivenBack(t, node, 3)
}

func TestNothingIsGivenBackBeforeTheDeadline(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	lock := hold(t, node.client, "a")
	node.setScript(replies[*pb.KeepAliveRequest](refusal(pb.ErrorCode_ERROR_CODE_WRONG_SECRET)))
	node.suspend(10 * time.Second)
	receive(t, lock.Context().Done())
	node.suspend(node.client.config.TTL)
	expect(t, lock.Unlock(), ErrLost)
	expectGivenBack(t, node, 0)
}

func TestGrantMissedInAnOutageIsUnusedDespiteAnEarlierHold(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	expect(t, hold(t, node.client, "earlier").Unlock())
	node.setScript(always[*pb.AcquireRequest](hangUp).and(always[*pb.AttachSessionRequest](hangUp)))
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- errorOf(node.client.Lock(ctx, "a", AtLeast(time.Hour))) }()
	received[*pb.AttachSessionRequest](t, node, 1)
	node.suspend(node.client.config.TTL)
	cancel()
	expect(t, receive(t, result), context.Canceled)
	node.setScript(usual) // The repeated acquire gets the grant of its first copy.
	if release := received[*pb.ReleaseRequest](t, node, 2)[1]; string(release.Name) != "a" || !release.IsUnused {
		t.Error(release)
	}
	expectGivenBack(t, node, 0)
}

func TestCloseDoesNotWaitForALostSession(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, always[*pb.AbandonSessionRequest](silence))
	node.client.config.Timeout = time.Hour
	kept := hold(t, node.client, "a")
	node.suspend(node.client.config.TTL)
	expect(t, kept.Err(), ErrLost)
	dropped := hold(t, node.client, "b")
	node.suspend(node.client.config.TTL)
	expect(t, dropped.Unlock(), ErrLost)
	received[*pb.AbandonSessionRequest](t, node, 1)
	closed := make(chan error)
	go func() { closed <- node.client.Close() }()
	expect(t, receive(t, closed))
	expect(t, kept.Unlock(), ErrLost)
}
