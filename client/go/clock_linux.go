package lockd

import (
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

const isLeaseClockRaw = true

const (
	clockMonotonicRaw = 4
	clockBoottime     = 7
)

var (
	clockOrigin = time.Now()
	lastReading atomic.Pointer[reading]
)

type reading struct {
	at    time.Time
	value time.Duration
}

// leaseClock returns the time for session deadlines. Its origin is arbitrary.
//
// Go's monotonic clock (CLOCK_MONOTONIC) stops while the machine is suspended. CLOCK_BOOTTIME does
// not, but NTP can slow both by 8 %. So their difference, the time asleep, is added to the clock
// that NTP does not touch.
//
// That takes two system calls, so Go's clock extends a reading for up to a millisecond. The error
// is no larger, and the cluster allows 20 ms. A suspend ends the extension, because the kernel
// adds it to the wall clock too.
func leaseClock() time.Duration {
	now := time.Now()
	if last := lastReading.Load(); last != nil {
		age, wallAge := now.Sub(last.at), now.Round(0).Sub(last.at)
		if age >= 0 && age < time.Millisecond && wallAge.Abs() < time.Millisecond {
			return last.value + age
		}
	}
	// In this order, a pause between the reads gives a result between the start and end of the call.
	asleep := readClock(clockBoottime)
	asleep -= time.Since(clockOrigin)
	value := readClock(clockMonotonicRaw) + asleep
	lastReading.Store(&reading{now, value})
	return value
}

func readClock(id uintptr) time.Duration {
	var now syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		panic("lockd: clock_gettime: " + errno.Error())
	}
	return time.Duration(now.Nano())
}
