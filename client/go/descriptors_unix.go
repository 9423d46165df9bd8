//go:build unix

package lockd

import (
	"errors"
	"net"
	"syscall"
)

// lacksDescriptors reports whether the result of a connect shows that the process has few descriptors left.
func lacksDescriptors(socket net.Conn, err error) (isShort bool) {
	if err != nil {
		return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
	}
	var limit syscall.Rlimit
	if raw, err := socket.(*net.TCPConn).SyscallConn(); err == nil && syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		raw.Control(func(descriptor uintptr) { isShort = isNearLimit(int64(descriptor), int64(limit.Cur)) })
	}
	return isShort
}

// The system assigns the lowest free number, so a high one shows that few are left.
func isNearLimit(descriptor, limit int64) bool {
	return limit > 0 && limit <= descriptor+min(max(limit/4, 16), 256)
}
