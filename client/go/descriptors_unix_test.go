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

// The limit is that of the whole process, so this test is not parallel.
func TestDescriptorOfASocketIsComparedWithTheLimit(t *testing.T) {
	socket, err := net.Dial("tcp", newFakeNode(t, usual).address())
	expect(t, err)
	defer socket.Close()
	var limit syscall.Rlimit
	expect(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	wasShort := lacksDescriptors(socket, nil)
	expect(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 16, Max: limit.Max}))
	if wasShort || !lacksDescriptors(socket, nil) {
		t.Error("the decision does not follow the limit")
	}
}
