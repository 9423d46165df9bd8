//go:build unix

package lockd

import (
	"net"
	"os"
	"syscall"
	"testing"
)

func TestDescriptorsAreShortIfAQuarterOr256AreLeft(t *testing.T) {
	for limit, firstShort := range map[int64]int64{32: 16, 256: 192, 1024: 768, 65536: 65280} {
		if isNearLimit(firstShort-1, limit) || !isNearLimit(firstShort, limit) {
			t.Errorf("with the limit %d, the shortage does not begin at %d", limit, firstShort)
		}
	}
	if isNearLimit(5, -1) {
		t.Error("an unlimited process lacks descriptors")
	}
	for errno, isShort := range map[syscall.Errno]bool{syscall.EMFILE: true, syscall.ENFILE: true, syscall.ECONNREFUSED: false} {
		if lacksDescriptors(nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("socket", errno)}) != isShort {
			t.Error("wrong decision for", errno)
		}
	}
}
