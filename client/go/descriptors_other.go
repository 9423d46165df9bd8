//go:build !unix

package lockd

import "net"

// lacksDescriptors is always false, because these systems set no low limit for a process.
func lacksDescriptors(net.Conn, error) bool { return false }
