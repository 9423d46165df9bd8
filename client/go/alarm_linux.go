package lockd

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

// newAlarm returns an alarm that rings at once. It uses a timerfd on CLOCK_BOOTTIME, or Go's timer
// if the process cannot get one.
func newAlarm(wake chan<- struct{}, spawn func(run func())) alarm {
	fd, _, errno := syscall.RawSyscall(syscall.SYS_TIMERFD_CREATE, clockBoottime, syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if errno != 0 {
		return newTimerAlarm(wake)
	}
	file := os.NewFile(fd, "timerfd")
	// Only a file that Go's poller has accepted supports deadlines.
	if file.SetReadDeadline(time.Time{}) != nil || setTimerfd(fd, 0) != 0 {
		file.Close()
		return newTimerAlarm(wake)
	}
	spawn(func() {
		for expirations := make([]byte, 8); ; notify(wake) {
			if _, err := file.Read(expirations); err != nil {
				return
			}
		}
	})
	set := func(wait time.Duration) {
		if errno := setTimerfd(fd, wait); errno != 0 {
			panic("lockd: timerfd_settime: " + errno.Error())
		}
	}
	return alarm{set: set, close: func() { file.Close() }, countsSuspend: true}
}

func setTimerfd(fd uintptr, wait time.Duration) syscall.Errno {
	var times struct{ interval, value syscall.Timespec }
	times.value = syscall.NsecToTimespec(int64(max(wait, 1))) // Zero would stop the timer.
	_, _, errno := syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	return errno
}
