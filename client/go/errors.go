package lockd

import (
	"errors"
	"fmt"

	"lockd/internal/pb"
)

// The errors of this package match these values with errors.Is. One error can match several.
var (
	// ErrBusy means that another holder had the lock for as long as the request waited.
	ErrBusy = errors.New("lockd: the lock is busy")
	// ErrUnavailable means that the cluster did not respond in time, or has reached a limit or
	// quota. A later attempt can succeed.
	ErrUnavailable = errors.New("lockd: the cluster is unavailable")
	// ErrInvalid means that an argument or the configuration is wrong.
	ErrInvalid = errors.New("lockd: invalid argument")
	// ErrDenied means that the cluster's policy forbids the request.
	ErrDenied = errors.New("lockd: permission denied")
	// ErrDeadlock means that the request would wait for a lock from which its context derives.
	ErrDeadlock = errors.New("lockd: deadlock")
	// ErrLost means that a lock ended before Unlock was called. Another client may hold it now.
	ErrLost = errors.New("lockd: the lock is lost")
	// ErrTooLate means that Once has waited so long that the period's marker may have expired, or
	// that this host's clock is so wrong that the period would run twice.
	ErrTooLate = errors.New("lockd: too late for the period")
	// ErrUnlocked means that Unlock has already been called.
	ErrUnlocked = errors.New("lockd: the lock is already unlocked")
	// ErrClosed means that Close has been called.
	ErrClosed = errors.New("lockd: the client is closed")
)

// errRetry tells a waiting goroutine to send its request again. Callers never see it.
var errRetry = errors.New("lockd: the request must be repeated")

// A failure is an error with its own text and up to two errors that it matches.
type failure struct {
	text        string
	kind, cause error
}

func (f *failure) Error() string        { return f.text }
func (f *failure) Is(target error) bool { return errors.Is(f.kind, target) }
func (f *failure) Unwrap() error        { return f.cause }

func fail(kind error, format string, args ...any) *failure {
	return &failure{text: "lockd: " + fmt.Sprintf(format, args...), kind: kind}
}

func (f *failure) because(cause error) *failure {
	f.cause = cause
	return f
}

// kindOf classifies a final error reply.
func kindOf(refusal *pb.Error) error {
	switch refusal.Code {
	case pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED:
		return ErrDenied
	case pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT:
		return ErrInvalid
	}
	return ErrUnavailable
}
