package lockd

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"lockd/internal/pb"
)

const (
	requeuePause  = 50 * time.Millisecond
	cancelWaitMax = 100 * time.Millisecond
	doneWaitMax   = time.Second
	enclosingMax  = 64
)

// A Lock is one grant. It is held until Unlock is called or it is lost, and cannot be used again.
// Always call Unlock, even after a loss. Any goroutine may do so.
type Lock struct {
	client  *Client
	acquire *acquire
	outer   []outerHold // when it was requested
	once    sync.Once
	ctx     context.Context // created on demand
}

// Lock waits until the lock is granted, in the order of the requests, or until ctx ends. The wait
// survives failovers and outages. After an error, nothing is held. Once Lock has returned, ctx no
// longer affects the lock.
//
// If ctx ends, the error matches ctx.Err(). If its deadline passes during the wait, the error also
// matches ErrBusy or ErrUnavailable. Lock first waits up to 100 ms for the cluster to withdraw the request.
//
// Locks are not re-entrant. If ctx derives from the context of a lock that blocks the request,
// even indirectly through other clients, Lock returns ErrDeadlock. If a lock from whose context ctx
// derives is lost, the contexts of the new lock are cancelled, although it stays held. Detach
// prevents both.
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	return c.lock(ctx, ctx, name, options, -1)
}

// TryLock is like Lock, but returns ErrBusy instead of waiting for another holder. It waits for the
// cluster for at most Config.Timeout.
func (c *Client) TryLock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	limited, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	return c.lock(ctx, limited, name, options, 0)
}

// Do takes a lock as Lock does, calls work, and unlocks when work returns or panics. The context of
// work is cancelled if ctx ends or the lock is lost.
//
// Do returns the error of work. If the lock was lost before work returned, the error matches
// ErrLost as well.
func (c *Client) Do(ctx context.Context, name string, work func(context.Context, *Lock) error, options ...Option) error {
	lock, err := c.Lock(ctx, name, options...)
	if err != nil {
		return err
	}
	err = lock.guard(ctx, work)
	return withLoss(err, lock.Err())
}

// withLoss returns the result of work that ran under a lock, combined with any loss.
func withLoss(err, loss error) error {
	if loss == nil || loss == ErrUnlocked {
		return err
	}
	if err == nil {
		return loss
	}
	return &failure{text: loss.Error() + "; " + err.Error(), kind: loss, cause: err}
}

// guard calls work and unlocks. Afterwards Err reports a loss, even if work has called Unlock itself.
func (l *Lock) guard(ctx context.Context, work func(context.Context, *Lock) error) error {
	defer l.Unlock()
	return work(l.newContext(ctx), l)
}

// lock makes attempts until one has a result or `limited` ends, which derives from ctx.
func (c *Client) lock(ctx, limited context.Context, name string, options []Option, waitMs int64) (*Lock, error) {
	var last *acquire
	outer := outerHolds(ctx)
	listed := outer
	if firstLoss(outer) != nil && survivesLoss(ctx) {
		outer = nil
	}
	for {
		request, err := newRequest(name, options)
		if err != nil {
			return nil, err
		}
		request.WaitMs = waitMs
		a, err := c.attempt(limited, request, listed)
		if err == nil {
			lock := &Lock{client: c, acquire: a, outer: outer}
			lock.setNested(true)
			return lock, nil
		}
		if err != errRetry {
			return nil, err
		}
		if a != nil {
			last = a
		}
		if limited.Err() != nil {
			if loss := firstLoss(outer); loss != nil {
				return nil, notGranted(loss, request, "the outer "+strings.TrimPrefix(loss.Error(), "lockd: ")).because(ctx.Err())
			}
			return nil, c.explainTimeout(ctx.Err(), request, last)
		}
		pause(limited, requeuePause)
	}
}

// attempt sends a request in the current session. It returns errRetry if ctx or the session ends
// first, or if the grant is no longer valid.
func (c *Client) attempt(ctx context.Context, request *pb.AcquireRequest, outer []outerHold) (*acquire, error) {
	if ctx.Err() != nil {
		return nil, errRetry
	}
	a, err := c.submit(request, outer)
	if err != nil {
		return nil, err
	}
	select {
	case <-a.wake:
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.session.claim(a) {
		return a, nil
	}
	a.session.abandon(a)
	c.flush()
	if a.err != nil {
		return a, a.err
	}
	c.awaitBriefly(a.wake, func() bool { return a.id == 0 || a.isOver })
	return a, errRetry
}

// awaitBriefly waits for the reply to a withdrawal or a give-back, because the program may exit next.
// It unlocks Client.mu meanwhile.
func (c *Client) awaitBriefly(wake <-chan struct{}, isAnswered func() bool) {
	limit, cancel := context.WithTimeout(context.Background(), cancelWaitMax)
	defer cancel()
	for !isAnswered() && limit.Err() == nil {
		c.mu.Unlock()
		select {
		case <-wake:
		case <-limit.Done():
		}
		c.mu.Lock()
	}
}

func (c *Client) submit(request *pb.AcquireRequest, outer []outerHold) (a *acquire, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isClosing {
		return nil, ErrClosed
	}
	if s := c.session; s != nil && s.isBusy && s.isAttached { // The idle session is being closed.
		s.end("")
	}
	if c.session == nil {
		if c.session, err = newSession(c); err != nil {
			return nil, err
		}
	}
	a = c.session.add(request)
	if request.WaitMs != 0 {
		a.outer = outer
	}
	c.activate()
	c.flush()
	return a, nil
}

// explainTimeout returns the error for a wait that has ended. cause is nil if Config.Timeout has
// ended it. a is the last attempt, or nil if none has started.
func (c *Client) explainTimeout(cause error, request *pb.AcquireRequest, a *acquire) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case errors.Is(cause, context.Canceled), cause != nil && a == nil:
		return notGranted(nil, request, cause.Error()).because(cause)
	case a != nil && a.isQueued && a.session == c.session && a.session.isAttached && c.isReachable():
		return notGranted(ErrBusy, request, whyBusy).because(cause)
	}
	return notGranted(ErrUnavailable, request, "the cluster has not replied in time: "+c.describeOutage()).because(cause)
}

// Token returns the fencing token, which is greater than that of every earlier grant. Send it with
// each write, and let the resource reject tokens below the greatest one that it has seen.
func (l *Lock) Token() uint64 { return l.acquire.grant.Token }

// FenceFloor returns the lowest token among the lock's holders at the time of the grant. A resource
// needs it to fence holders that share a lock.
func (l *Lock) FenceFloor() uint64 { return l.acquire.grant.FenceFloor }

// Abandoned reports whether the previous writer lost the lock instead of unlocking it.
// Its work may then be half done.
func (l *Lock) Abandoned() bool { return l.acquire.grant.Previous != 0 }

// Err returns nil while the lock is certainly held. Afterwards it returns an error that matches
// ErrLost, or ErrUnlocked. It reads only the local clock, and reports a loss before the cluster can
// grant the lock to another client.
func (l *Lock) Err() error {
	l.client.mu.Lock()
	defer l.client.mu.Unlock()
	l.acquire.checkDeadlines()
	return l.acquire.endReason()
}

func (a *acquire) endReason() error {
	if a.stage == stageUnlocked && a.err == nil {
		return ErrUnlocked
	}
	return a.err
}

// Jeopardy returns a channel that is closed when renewals have failed for half of the time until the
// lock would be lost, or when the lock ends. If a renewal then succeeds, the lock stays held, and
// the next call returns an open channel.
func (l *Lock) Jeopardy() <-chan struct{} {
	l.client.mu.Lock()
	defer l.client.mu.Unlock()
	a := l.acquire
	a.checkDeadlines()
	if a.jeopardy == nil {
		a.jeopardy = make(chan struct{})
	}
	signal := a.jeopardy
	a.signalJeopardy()
	return signal
}

// Context returns a context that is cancelled when the lock is lost or unlocked, or when an outer
// lock is lost. context.Cause has the reason.
func (l *Lock) Context() context.Context {
	l.once.Do(func() { l.ctx = l.newContext(context.Background()) })
	return l.ctx
}

// Unlock cancels the lock's contexts and releases it. It returns nil if the lock was held until the
// call, an error that matches ErrLost if it was not, and ErrUnlocked if it is not the first call.
//
// Unlock waits for the cluster's confirmation for at most Config.Timeout. After that, the client
// logs a warning, and keeps trying in the background.
func (l *Lock) Unlock() error { return l.unlock(false) }

// unlock releases the lock. If it is unused, the next holder still learns of an earlier crash.
func (l *Lock) unlock(isUnused bool) error {
	l.setNested(false)
	c, a := l.client, l.acquire
	c.mu.Lock()
	defer c.mu.Unlock()
	if a.stage != stageHeld {
		return ErrUnlocked
	}
	s := a.session
	a.checkDeadlines()
	s.unindex(a)
	a.stage, a.unlockedAt, a.isUnused = stageUnlocked, s.checkedAt, isUnused
	s.holds--
	s.callers--
	a.signalJeopardy()
	if cancels, cause := a.cancels, a.endReason(); cancels != nil {
		a.cancels = nil
		c.mu.Unlock()
		cancelAll(cancels, cause)
		c.mu.Lock()
	}
	if a.err != nil && !a.isOver && !a.isRevoked && !isUnused {
		s.leave(a, neverMs) // Close has lost it, and only the end of the session can end it as lost.
	}
	if request := s.giveBackIfLost(); request != nil {
		c.awaitBriefly(c.lost.answered, func() bool { return !c.lost.isPending(request) })
	}
	if !a.isOver {
		s.release(a)
		c.flush()
		c.mu.Unlock()
		<-a.wake // A timer for each call would be slow, so the supervisor enforces the timeout.
		c.mu.Lock()
		if !a.isOver || a.isUnconfirmed {
			logged := c.config.warn("the release of %q is not confirmed, and continues: %s", a.request.GetName(), c.describeOutage())
			c.mu.Unlock()
			awaitDone(logged)
			c.mu.Lock()
		}
	}
	if logged, endsSession := a.logged, s.lostUntilMs == neverMs && s.holds == 0; logged != nil {
		c.mu.Unlock()
		if endsSession {
			notify(c.wake)
			<-c.closed.done
		}
		awaitDone(logged)
		c.mu.Lock()
	}
	return a.err
}
