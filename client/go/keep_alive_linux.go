package lockd

import (
	"net"
	"syscall"
)

// probeWhileIdle makes TCP keep-alive notice a dead spare within 35 s. Go's default takes 150 s, and
// stays in force if an option is refused.
func probeWhileIdle(socket net.Conn) {
	raw, err := socket.(*net.TCPConn).SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(descriptor uintptr) {
		for option, value := range map[int]int{syscall.TCP_KEEPIDLE: 20, syscall.TCP_KEEPINTVL: 5, syscall.TCP_KEEPCNT: 3} {
			_ = syscall.SetsockoptInt(int(descriptor), syscall.IPPROTO_TCP, option, value)
		}
	})
}
