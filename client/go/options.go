package lockd

import (
	"fmt"
	"strings"
	"time"

	"lockd/internal/pb"
)

const (
	nameBytesMax  = 1024
	namesMax      = 128
	namesBytesMax = 32 << 10
	valueBytesMax = 4096
	permitsMax    = 1_000_000_000

	maxHoldMax   = 1e12 * time.Millisecond
	atLeastMax   = 31 * 24 * time.Hour
	lockDelayMax = time.Hour
)

// An Option changes a lock request. It is a Mode, or the result of a function such as Also.
type Option interface {
	apply(*pb.AcquireRequest) error
}

// A Mode determines who can hold a lock at the same time. The zero value is Exclusive.
type Mode struct {
	kind        pb.LockMode // 0 for Exclusive
	permits, of int
}

var (
	// Exclusive allows no other holder. It is the default.
	Exclusive = Mode{}
	// Shared allows other readers. It is the read side of a read-write lock.
	Shared = Mode{kind: pb.LockMode_LOCK_MODE_SHARED}
	// Update allows readers, but no second updater.
	Update = Mode{kind: pb.LockMode_LOCK_MODE_UPDATE}
)

// Permits is the mode that takes n permits of a semaphore that has `of` permits in total.
func Permits(n, of int) Mode {
	return Mode{pb.LockMode_LOCK_MODE_PERMITS, n, of}
}

// String returns a text such as "shared" or "1 of 3 permits".
func (m Mode) String() string {
	kind, permits, of, _ := m.encode()
	if kind == pb.LockMode_LOCK_MODE_PERMITS {
		return fmt.Sprintf("%d of %d permits", permits, of)
	}
	return strings.ToLower(strings.TrimPrefix(kind.String(), "LOCK_MODE_"))
}

func (m Mode) encode() (mode pb.LockMode, permits, of uint64, err error) {
	if m == Exclusive {
		return pb.LockMode_LOCK_MODE_EXCLUSIVE, 0, 0, nil
	}
	if m.kind == pb.LockMode_LOCK_MODE_PERMITS && (m.permits < 1 || m.permits > m.of || m.of > permitsMax) {
		err = fail(ErrInvalid, "Permits(n, of) needs 1 <= n <= of <= %d, not Permits(%d, %d)", permitsMax, m.permits, m.of)
	}
	return m.kind, uint64(m.permits), uint64(m.of), err
}

func (m Mode) apply(request *pb.AcquireRequest) (err error) {
	if request.Mode != 0 {
		return fail(ErrInvalid, "lock %q has two modes; give one, and use Also for other names", request.Name)
	}
	request.Mode, request.Permits, request.Of, err = m.encode()
	return err
}

type optionFunc func(*pb.AcquireRequest) error

func (f optionFunc) apply(request *pb.AcquireRequest) error { return f(request) }

// Also adds names to a request. The cluster grants all names at once under one token, or none, so
// their order cannot cause a deadlock.
func Also(mode Mode, names ...string) Option {
	return optionFunc(func(request *pb.AcquireRequest) error {
		kind, permits, of, err := mode.encode()
		for _, name := range names {
			request.Also = append(request.Also, &pb.Claim{Name: []byte(name), Mode: kind, Permits: permits, Of: of})
		}
		return err
	})
}

// Value attaches up to 4,096 bytes to the lock, which other clients can read. Of several names,
// the last in byte order gets it.
func Value(value string) Option {
	return optionFunc(func(request *pb.AcquireRequest) error {
		if len(value) > valueBytesMax {
			return fail(ErrInvalid, "a value must have at most %d bytes, not %d", valueBytesMax, len(value))
		}
		request.Value = []byte(value)
		return nil
	})
}

// MaxHold ends the lock this long after its grant, even if the holder hangs. That counts as a loss.
func MaxHold(d time.Duration) Option {
	return durationOption("MaxHold", d, maxHoldMax, func(r *pb.AcquireRequest) { r.MaxHoldMs = d.Milliseconds() })
}

// AtLeast keeps the name unavailable until this long after the grant, even after Unlock. The limit
// is 31 days.
func AtLeast(d time.Duration) Option {
	return durationOption("AtLeast", d, atLeastMax, func(r *pb.AcquireRequest) { r.AtLeastMs = d.Milliseconds() })
}

// LockDelay keeps the name unavailable for this long if the lock ends without Unlock. The limit is
// one hour.
func LockDelay(d time.Duration) Option {
	return durationOption("LockDelay", d, lockDelayMax, func(r *pb.AcquireRequest) { r.LockDelayMs = d.Milliseconds() })
}

func durationOption(name string, d, most time.Duration, set func(*pb.AcquireRequest)) Option {
	return optionFunc(func(request *pb.AcquireRequest) error {
		if d != 0 && (d < time.Millisecond || d > most) {
			return fail(ErrInvalid, "%s must be 0, or from 1ms to %v, not %v", name, most, d)
		}
		set(request)
		return nil
	})
}

// newRequest checks all sizes, because a node closes the connection if a frame is too large.
func newRequest(name string, options []Option) (*pb.AcquireRequest, error) {
	request := &pb.AcquireRequest{Name: []byte(name)}
	if err := checkName(len(name)); err != nil {
		return nil, err
	}
	for _, option := range options {
		if option == nil {
			return nil, fail(ErrInvalid, "an option of lock %q is nil", name)
		}
		if err := option.apply(request); err != nil {
			return nil, err
		}
	}
	if request.Mode == 0 {
		request.Mode = pb.LockMode_LOCK_MODE_EXCLUSIVE
	}
	total := len(name)
	for _, claim := range request.Also {
		if err := checkName(len(claim.Name)); err != nil {
			return nil, err
		}
		total += len(claim.Name)
	}
	if count := 1 + len(request.Also); count > namesMax || total > namesBytesMax {
		return nil, fail(ErrInvalid, "a request can have %d names of %d bytes in total, not %d names of %d bytes",
			namesMax, namesBytesMax, count, total)
	}
	return request, nil
}

func checkName(length int) error {
	if length < 1 || length > nameBytesMax {
		return fail(ErrInvalid, "a lock name must have 1 to %d bytes, not %d", nameBytesMax, length)
	}
	return nil
}
