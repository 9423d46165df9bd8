package lockd

import (
	"context"
	"sort"
	"time"

	"lockd/internal/pb"
)

// Detach returns a context with the values of ctx, but without its locks, deadline and cancellation.
// Use it for a goroutine that the holder does not wait for. Its requests then wait for the holder's
// locks like any others.
func Detach(ctx context.Context) context.Context { return detached{ctx} }

type detached struct{ parent context.Context }

func (detached) Deadline() (time.Time, bool) { return time.Time{}, false }
func (detached) Done() <-chan struct{}       { return nil }
func (detached) Err() error                  { return nil }

func (d detached) Value(key any) any {
	if key == (lockKey{}) {
		return nil
	}
	return d.parent.Value(key)
}

// A lockContext checks the lock's deadline whenever it is asked. A timer alone would be late after
// a pause of the process or a suspend of the machine.
type lockContext struct {
	context.Context
	cancel    func(cause error)
	lock      *Lock
	enclosing *lockContext // of the lock from which the parent context derives, or nil
}

type lockKey struct{}

// enclosingContext returns the context of the lock under which ctx runs, or nil. A context that
// cannot be cancelled, such as one from context.WithoutCancel, runs under no lock.
func enclosingContext(ctx context.Context) *lockContext {
	if c, ok := ctx.Value(lockKey{}).(*lockContext); ok && ctx.Done() != nil {
		return c
	}
	return nil
}

func (l *Lock) newContext(parent context.Context) context.Context {
	ctx, cancel := withCancelCause(parent)
	enclosing := enclosingContext(parent)
	l.client.mu.Lock()
	defer l.client.mu.Unlock()
	l.acquire.cancels = append(l.acquire.cancels, cancel) // If it is too late for that, check cancels.
	return &lockContext{ctx, cancel, l, enclosing}
}

func (c *lockContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *lockContext) Err() error {
	c.check()
	return c.Context.Err()
}

func (c *lockContext) Value(key any) any {
	if key == (lockKey{}) {
		return c
	}
	return c.Context.Value(key)
}

func (c *lockContext) check() {
	for ; c != nil; c = c.enclosing {
		if err := c.lock.Err(); err != nil {
			c.cancel(err)
		} else if loss := firstLoss(c.lock.outer); loss != nil {
			c.cancel(loss)
		}
	}
}

// An outerHold is a lock from whose context the context of a request derives. It may belong to
// another client.
type outerHold struct {
	acquire   *acquire
	clusterID uint64
}

// outerHolds returns the lock of ctx and the locks under which that was taken, as far as they are
// still held. The caller must hold no Client.mu.
func outerHolds(ctx context.Context) (holds []outerHold) {
	c := enclosingContext(ctx)
	if c == nil {
		return nil
	}
	add := func(a *acquire) {
		client := a.session.client
		client.mu.Lock()
		defer client.mu.Unlock()
		if a.stage == stageHeld && !a.isOver && len(holds) < enclosingMax {
			holds = append(holds, outerHold{a, client.pool.probe.clusterID})
		}
	}
	add(c.lock.acquire)
	for _, hold := range c.lock.outer {
		add(hold.acquire)
	}
	return holds
}

// setNested starts or stops the notifications from the outer locks.
func (l *Lock) setNested(isNested bool) {
	for _, hold := range l.outer {
		a := hold.acquire
		a.session.client.mu.Lock()
		if !isNested {
			delete(a.nested, l)
		} else if a.nested == nil {
			a.nested = map[*Lock]bool{l: true}
		} else {
			a.nested[l] = true
		}
		a.session.client.mu.Unlock()
	}
}

// cancelContexts stops the work under the lock, which stays held. The caller must hold no Client.mu.
func (l *Lock) cancelContexts(cause error) {
	l.client.mu.Lock()
	cancels := l.acquire.cancels
	l.client.mu.Unlock()
	cancelAll(cancels, cause)
}

func firstLoss(holds []outerHold) (loss error) {
	for i := 0; i < len(holds) && loss == nil; i++ {
		a := holds[i].acquire
		a.session.client.mu.Lock()
		a.checkDeadlines()
		loss = a.err
		a.session.client.mu.Unlock()
	}
	return loss
}

// survivesLoss reports whether ctx is still live although its lock is lost. Clean-up code has such
// a context: one from context.WithoutCancel, with a timeout of its own.
func survivesLoss(ctx context.Context) bool {
	enclosingContext(ctx).check()
	return ctx.Err() == nil
}

// namesIn lists the holds in one cluster for its deadlock detection. The ids of a hold never change,
// so reading them needs no mutex.
func namesIn(clusterID uint64, holds []outerHold) (names []*pb.AcquireName) {
	for _, hold := range holds {
		if hold.clusterID == clusterID {
			names = append(names, &pb.AcquireName{SessionId: hold.acquire.session.id, AcquireId: hold.acquire.id})
		}
	}
	if len(names) > 1 {
		sort.Slice(names, func(i, j int) bool {
			a, b := names[i], names[j]
			return a.SessionId < b.SessionId || (a.SessionId == b.SessionId && a.AcquireId < b.AcquireId)
		})
	}
	return names
}
