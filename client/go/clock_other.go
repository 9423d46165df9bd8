//go:build !linux

package lockd

import "time"

const isLeaseClockRaw = false

var (
	clockOrigin = time.Now()
	clock       sleepCounter
)

// leaseClock returns the time for session deadlines. Its origin is arbitrary.
func leaseClock() time.Duration {
	return clock.read(func() (monotonic, wall time.Duration) {
		now := time.Now()
		return now.Sub(clockOrigin), now.Round(0).Sub(clockOrigin)
	})
}
