package lockd

import (
	"syscall"
	"time"
	"unsafe"
)

const (
	clockMonotonicRaw = 4
	clockBoottime     = 7
)

var clockOrigin = time.Now()

// leaseClock returns the time for session deadlines. Its origin is arbitrary.
//
// Go's monotonic clock (CLOCK_MONOTONIC) stops while the machine is suspended. CLOCK_BOOTTIME does
// not, but NTP can slow both by 8 %. So their difference, the time asleep, is added to the clock
// that NTP does not touch. In this order of reads, a pause between them gives a result that is
// still between the start and the end of the call.
func leaseClock() time.Duration {
	asleep := readClock(clockBoottime)
	asleep -= time.Since(clockOrigin)
	return readClock(clockMonotonicRaw) + asleep
}

func readClock(id uintptr) time.Duration {
	var now syscall.Timespec
	_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		panic("lockd: clock_gettime: " + errno.Error())
	}
	return time.Duration(now.Nano())
}
