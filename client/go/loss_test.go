package lockd

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"lockd/internal/pb"
)

var queued = &pb.AcquireReply{Result: pb.AcquireResult_ACQUIRE_RESULT_QUEUED}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

func TestJeopardyPassesAndReturns(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	lock := hold(t, node.client, "a")
	for i := 0; i < 2; i++ {
		await(t, "the lock is safe", func() bool { return !isClosed(lock.Jeopardy()) })
		signal := lock.Jeopardy()
		node.suspend(node.client.config.TTL / 2)
		receive(t, signal)
		expect(t, lock.Err())
	}
}

func TestKeepAlivesDoNotRenewTheGracePeriod(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, always[*pb.PingRequest](silence))
	node.client.config.Grace = time.Minute
	lock := hold(t, node.client, "a")
	for i := 1; i <= 2; i++ {
		node.suspend(10 * time.Second)
		received[*pb.KeepAliveRequest](t, node, i)
	}
	node.suspend(40 * time.Second)
	expectText(t, lock.Err(), ErrLost, "grace period of 1m0s")
}

func TestAnInnerLockOutlivesItsOuterLockAndIsReleased(t *testing.T) {
	t.Parallel()
	for _, holdsAnother := range []bool{false, true} {
		nodes := newCluster(t, 1)
		client := nodes.client()
		if holdsAnother {
			hold(t, client, "other")
		}
		outer := hold(t, client, "outer")
		inner, err := client.Lock(outer.Context(), "inner", LockDelay(time.Hour))
		expect(t, err)
		client.mu.Lock()
		client.session.onMarks(&pb.HoldMarks{RevokedAcquireIds: []uint64{outer.acquire.id}})
		client.mu.Unlock()
		expect(t, inner.Context().Err(), context.Canceled)
		expect(t, inner.Err())
		expect(t, inner.Unlock())
		next, err := nodes.client().TryLock(background, "inner")
		if expect(t, err); next.Abandoned() {
			t.Error("the inner lock has not ended as released")
		}
		expect(t, outer.Unlock(), ErrLost)
	}
}

// The program may exit next, so these calls wait for their replies. Here those never come.
func TestAWithdrawalAndAGiveBackAreAwaited(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, always[*pb.CancelRequest](silence).and(always[*pb.AbandonSessionRequest](silence)))
	expectWait := func(what string, call func()) {
		started := time.Now()
		if call(); time.Since(started) < cancelWaitMax {
			t.Error(what, "has returned before its reply")
		}
	}
	lock := hold(t, node.client, "a")
	node.suspend(2 * node.client.config.TTL)
	expectWait("Unlock", func() { expect(t, lock.Unlock(), ErrLost) })

	node = newFakeNode(t, always[*pb.AcquireRequest](silence).and(always[*pb.CancelRequest](silence)))
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		_, err := node.client.Lock(ctx, "a")
		done <- err
	}()
	received[*pb.AcquireRequest](t, node, 1)
	expectWait("Lock", func() {
		cancel()
		expect(t, <-done, context.Canceled)
	})
}

func TestMaxHoldEndsOnlyItsLock(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	warnings := countWarnings(node.client, `lost the lock "a": its maximum hold time of 1m0s`)
	limited, other := hold(t, node.client, "a", MaxHold(time.Minute)), hold(t, node.client, "b")
	node.suspend(time.Minute)
	expectText(t, limited.Unlock(), ErrLost, "maximum hold time")
	expect(t, other.Unlock())
	if releases := received[*pb.ReleaseRequest](t, node, 1); len(releases) != 1 {
		t.Error("a release waives the lock-delay:", releases)
	}
	await(t, "the loss is logged", func() bool { return warnings.Load() == 1 })
}

func TestRunLogsTheErrorOfALostTermUnlessItIsTheLoss(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	warnings, term := countWarnings(node.client, `the leader of "a" failed`), 0
	expect(t, node.client.Election("a").Run(background, "", func(ctx context.Context, lock *Lock) error {
		if term++; term > 4 {
			return nil
		}
		node.suspend(node.client.config.TTL)
		<-ctx.Done()
		return []error{nil, fmt.Errorf("stopped: %w", ctx.Err()), lock.Err(), io.EOF}[term-1]
	}))
	await(t, "only the last error is logged", func() bool { return warnings.Load() == 1 })
}

func TestMaxHoldCountsFromTheGrant(t *testing.T) {
	grant := &pb.Grant{GrantedTimeMs: 5000, HoldDeadlineMs: 7000}
	for stamp, wanted := range map[int64]time.Duration{2000: 4970, 5000: 2000, 6500: 500} {
		l := lease{isClockRaw: true, renewedAt: time.Hour, clusterTimeMs: stamp}
		if left := l.holdDeadline(grant) - time.Hour; left != wanted*time.Millisecond {
			t.Errorf("%v are left after a renewal at %d", left, stamp)
		}
	}
}

func TestLossReachesNestedWork(t *testing.T) {
	t.Parallel()
	first, second := newFakeNode(t, usual), newFakeNode(t, replies[*pb.AcquireRequest](nil, nil, queued))
	outer := hold(t, first.client, "outer")
	inner, err := second.client.Lock(outer.Context(), "inner")
	expect(t, err)
	apart, err := second.client.Lock(Detach(outer.Context()), "apart")
	expect(t, err)
	done, waiter := inner.Context().Done(), start(inner.Context(), second.client, "busy")
	received[*pb.AcquireRequest](t, second, 3)
	first.suspend(first.client.config.TTL)
	receive(t, done)
	err = receive(t, waiter)
	expect(t, err, context.Canceled)
	expectText(t, err, ErrLost, `"outer" is lost: the session was not renewed`)
	expect(t, inner.Unlock())
	expect(t, apart.Context().Err())
	expect(t, apart.Unlock())
	received[*pb.ReleaseRequest](t, second, 2)
}

// withoutCancel is context.WithoutCancel, which Go 1.19 lacks.
type withoutCancel struct{ context.Context }

func (withoutCancel) Done() <-chan struct{} { return nil }
func (withoutCancel) Err() error            { return nil }

func TestCleanUpAfterALossCanLock(t *testing.T) {
	t.Parallel()
	revocation := &pb.KeepAliveReply{Marks: &pb.HoldMarks{RevokedAcquireIds: []uint64{1}}}
	node := newFakeNode(t, always[*pb.KeepAliveRequest](revocation))
	lost := hold(t, node.client, "work").Context()
	node.suspend(10 * time.Second)
	receive(t, lost.Done())
	expect(t, receive(t, start(lost, node.client, "more work")), ErrLost, context.Canceled)
	ctx, cancel := context.WithTimeout(withoutCancel{lost}, time.Hour)
	defer cancel()
	expect(t, node.client.Do(ctx, "clean-up", func(ctx context.Context, _ *Lock) error { return ctx.Err() }))
}

func TestDetachedRequestsWaitForTheHolder(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := nodes.client()
	lock := hold(t, client, "a")
	expectText(t, receive(t, start(lock.Context(), client, "a")), ErrDeadlock, "lockd.Detach")
	limited, stop := context.WithTimeout(withoutCancel{lock.Context()}, time.Hour)
	defer stop()
	expectText(t, receive(t, start(limited, client, "a")), ErrDeadlock, "lockd.Detach")
	derived, cancel := context.WithCancel(Detach(lock.Context()))
	defer cancel()
	first, second := start(withoutCancel{lock.Context()}, client, "a"), start(derived, client, "a")
	nodes.awaitWaiters("a", 2)
	expect(t, lock.Unlock())
	expect(t, receive(t, first))
	expect(t, receive(t, second))
}

func TestNestedWaitForASemaphoreWarnsOnce(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, replies[*pb.AcquireRequest](nil, queued, queued))
	warnings := countWarnings(node.client, "which this client itself holds")
	ctx := hold(t, node.client, "pool", Permits(1, 1)).Context()
	go node.client.Lock(ctx, "pool", Permits(1, 1))
	go node.client.Lock(ctx, "foreign")
	received[*pb.AcquireRequest](t, node, 3)
	for i := 1; i <= 3; i++ {
		node.suspend(ownWaitMax)
		received[*pb.KeepAliveRequest](t, node, i)
	}
	await(t, "there is one warning", func() bool { return warnings.Load() == 1 })
}

func TestASlowRenewalDoesNotShortenAMaxHold(t *testing.T) {
	l := lease{isClockRaw: true}
	l.renew(time.Hour, &pb.Stamp{ClusterTimeMs: 5000})
	l.renew(time.Hour+3*time.Second, &pb.Stamp{ClusterTimeMs: 10_000}) // It has taken 2 s.
	if left := l.holdDeadline(&pb.Grant{GrantedTimeMs: 5000, HoldDeadlineMs: 15_000}) - time.Hour; left != 10*time.Second {
		t.Errorf("%v are left", left)
	}
}

func TestMaxHoldsEndInOrderWithoutACheckByTheirHolders(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	node.client.config.TTL = time.Hour
	locks, done := map[int]*Lock{}, map[int]<-chan struct{}{}
	for _, minutes := range []int{15, 5, 20, 7, 10} {
		locks[minutes] = hold(t, node.client, fmt.Sprint(minutes), MaxHold(time.Duration(minutes)*time.Minute))
		done[minutes] = locks[minutes].Context().Done()
	}
	expect(t, locks[7].Unlock())
	for minutes := 5; minutes < 20; minutes += 5 {
		node.suspend(5 * time.Minute)
		if receive(t, done[minutes]); isClosed(done[minutes+5]) {
			t.Fatal("a lock has ended early after", minutes, "minutes")
		}
	}
}
