package lockd

import (
	"context"
	"sync"
	"time"
)

// leaseLength returns how long a renewal lasts by the client's clock. Unless that clock is raw, NTP
// can slow it by up to a tenth.
func leaseLength(ttl time.Duration, isClockRaw bool) time.Duration {
	if isClockRaw {
		return ttl
	}
	return ttl / 10 * 9
}

// A sleepCounter makes a lease clock on systems where Go has no access to a clock that counts
// suspend. It takes every forward jump of the wall clock for a suspend. A wrong guess ends a lease
// early, which is safe.
type sleepCounter struct {
	mu     sync.Mutex
	offset time.Duration // of the wall clock from the monotonic clock, at the last read
	asleep time.Duration
}

func (s *sleepCounter) read(clocks func() (monotonic, wall time.Duration)) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	monotonic, wall := clocks()
	// Smaller differences come from the granularity of the two clocks.
	if jump := wall - monotonic - s.offset; jump > 20*time.Millisecond {
		s.asleep += jump
	}
	s.offset = wall - monotonic
	return monotonic + s.asleep
}

func clamp(d, least, most time.Duration) time.Duration {
	if d < least {
		return least
	}
	return min(d, most)
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// notify wakes the receiver of a channel with a capacity of one, now or at its next receive.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
