//go:build go1.20

package lockd

import "context"

func withCancelCause(parent context.Context) (context.Context, func(error)) {
	ctx, cancel := context.WithCancelCause(parent)
	// Packages such as net/http return the cause, and their callers test it for context.Canceled.
	return ctx, func(err error) { cancel(&failure{text: err.Error(), kind: err, cause: context.Canceled}) }
}
