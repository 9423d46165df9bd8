package lockd

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"lockd/internal/pb"
)

type costs struct{ reads, writes, allocations float64 }

func costsOfProcess(t *testing.T) (c costs) {
	text, err := os.ReadFile("/proc/self/io")
	expect(t, err)
	var bytes int64
	expect(t, errorOf(fmt.Sscanf(string(text), "rchar: %d\nwchar: %d\nsyscr: %f\nsyscw: %f", &bytes, &bytes, &c.reads, &c.writes)))
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	c.allocations = float64(memory.Mallocs)
	return c
}

func costsOfCycle(t *testing.T, client *Client, goroutines int) costs {
	const cyclesEach = 50
	results := make(chan error, goroutines)
	before := costsOfProcess(t)
	for i := 0; i < goroutines; i++ {
		go func(name string) {
			var err error
			for n := 0; n < cyclesEach && err == nil; n++ {
				var lock *Lock
				if lock, err = client.Lock(background, name); err == nil {
					err = lock.Unlock()
				}
			}
			results <- err
		}(fmt.Sprint("budget/", i))
	}
	for i := 0; i < goroutines; i++ {
		expect(t, receive(t, results))
	}
	after, cycles := costsOfProcess(t), float64(goroutines*cyclesEach)
	return costs{(after.reads - before.reads) / cycles, (after.writes - before.writes) / cycles,
		(after.allocations - before.allocations) / cycles}
}

// The counts are those of the whole process, so this test is not parallel. A busy machine adds pings
// to a round, so one round within the budget is enough.
func TestCycleStaysWithinItsBudget(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // With more, the scheduler has reads and writes of its own.
	client := newCluster(t, 1).client()
	client.clock = func() time.Duration { return time.Since(clockOrigin) } // leaseClock allocates once a millisecond.
	hold(t, client, "opens the session")
	for goroutines, budget := range map[int]costs{1: {4.5, 2.3, 13}, 16: {1.2, 0.8, 13}} {
		await(t, fmt.Sprintf("a cycle of %d goroutines costs at most %+v", goroutines, budget), func() bool {
			got := costsOfCycle(t, client, goroutines)
			t.Logf("%d goroutines: %+v", goroutines, got)
			return got.reads <= budget.reads && got.writes <= budget.writes && got.allocations <= budget.allocations
		})
	}
}

// The supervisor reads the clock at least twice whenever it wakes. It needs to run once for each ping.
func TestAnIdleHolderWakesOnlyToPing(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	var readings atomic.Int64
	node.client.clock = func() time.Duration {
		readings.Add(1)
		return leaseClock()
	}
	hold(t, node.client, "a")
	await(t, "a ping and its reply take at most 7 readings of the clock", func() bool {
		pings := len(received[*pb.PingRequest](t, node, 1))
		before := readings.Load()
		pings = len(received[*pb.PingRequest](t, node, pings+3)) - pings
		return readings.Load()-before <= int64(7*pings)
	})
}

// A visit would postpone or lose a lock whose end is in the past.
func TestTicksAndRenewalsVisitNoLockBeforeItsMaximumHoldTime(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	hold(t, node.client, "ends first", MaxHold(time.Hour))
	ends := map[*acquire]time.Duration{}
	for i := 0; i < 100; i++ {
		ends[hold(t, node.client, fmt.Sprint(i), MaxHold(2*time.Hour)).acquire] = -never
	}
	swapEnds := func() (visited int) {
		node.client.mu.Lock()
		defer node.client.mu.Unlock()
		for a, end := range ends {
			if a.endsAt != -never || a.err != nil {
				visited++
			}
			a.endsAt, ends[a] = end, a.endsAt
		}
		return visited
	}
	swapEnds()
	for i := 0; i < 2; i++ {
		renewals := len(received[*pb.KeepAliveRequest](t, node, 0))
		node.suspend(10 * time.Second)
		received[*pb.KeepAliveRequest](t, node, renewals+1)
	}
	if visited := swapEnds(); visited > 0 {
		t.Errorf("%d locks were visited", visited)
	}
}

// The count is that of the whole process, so this test is not parallel.
func TestALongWaitIsCheckedWithoutVisitingTheHolds(t *testing.T) {
	const holds = 500
	node := newFakeNode(t, usual)
	for i := 0; i < holds; i++ {
		hold(t, node.client, fmt.Sprint(i))
	}
	node.client.mu.Lock()
	defer node.client.mu.Unlock()
	s := node.client.session
	allocations := testing.AllocsPerRun(100, func() {
		waiter := &acquire{session: s, request: &pb.AcquireRequest{Name: []byte("a")}, sentAt: s.checkedAt - ownWaitMax}
		s.onResult(waiter, queued)
		s.warnOfOwnHolds()
	})
	if allocations > holds/10 {
		t.Errorf("the check takes %v allocations beside %d holds", allocations, holds)
	}
}

// Reads that polled for room could starve. The count is that of the whole process, so this test is not parallel.
func TestReadsBeyondTheLimitWaitWithoutPolling(t *testing.T) {
	node := newFakeNode(t, always[*pb.GetLockRequest](silence))
	hold(t, node.client, "a")
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	for i := 0; i < pendingMax+500; i++ {
		go node.client.readLock(ctx, "a")
	}
	received[*pb.GetLockRequest](t, node, pendingMax/2)
	await(t, "the waiting reads allocate nothing", func() bool {
		before := costsOfProcess(t)
		received[*pb.PingRequest](t, node, len(received[*pb.PingRequest](t, node, 0))+3)
		return costsOfProcess(t).allocations-before.allocations < 1000
	})
}
