//go:build go1.21

package lockd

import (
	"context"
	"testing"
)

func TestContextHasTheCauseOfTheLoss(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	ctx, cancel := context.WithCancel(hold(t, node.client, "a").Context())
	defer cancel()
	if len(outerHolds(ctx)) != 1 || len(outerHolds(context.WithoutCancel(ctx))) != 0 {
		t.Error("only the context that can be cancelled runs under the lock")
	}
	node.suspend(node.client.config.TTL)
	receive(t, ctx.Done())
	expect(t, context.Cause(ctx), ErrLost, context.Canceled)
}
