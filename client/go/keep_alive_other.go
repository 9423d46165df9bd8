//go:build !linux

package lockd

import "net"

// probeWhileIdle leaves Go's default TCP keep-alive in force.
func probeWhileIdle(net.Conn) {}
