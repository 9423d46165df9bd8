//go:build !go1.20

package lockd

import "context"

// The contexts of Go 1.19 have no cause.
func withCancelCause(parent context.Context) (context.Context, func(error)) {
	ctx, cancel := context.WithCancel(parent)
	return ctx, func(error) { cancel() }
}
