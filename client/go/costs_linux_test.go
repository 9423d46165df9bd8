package lockd

import (
	"fmt"
	"os"
	"runtime"
	"testing"
	"time"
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
