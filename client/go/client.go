// Package lockd is the Go client of lockd, a distributed lock service with fencing tokens.
//
// Create one Client for each process, and take locks with Do, Lock or TryLock:
//
//	err := client.Do(ctx, "invoices", func(ctx context.Context, lock *lockd.Lock) error {
//		return send(ctx, lock.Token()) // ctx is cancelled if the lock is lost
//	})
//
// All types are safe for concurrent use. The manual is docs/go.md in lockd's repository.
package lockd

import (
	"errors"
	"math/rand"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

const (
	idleMax     = time.Minute // after which an unused session and its connection are closed
	pollMax     = 100 * time.Millisecond
	slowdownMax = 8
	pendingMax  = 2048               // Further reads wait, so that mutations fit into a node's default limit of 4,096.
	readsMax    = pendingMax / 4 * 3 // The rest is for mutations, and for reads whose callers have left.
)

// A Client takes locks in one cluster. Its locks share a session and a connection, which it renews
// and repairs in the background. Goroutines that use one Client exclude each other just as
// different processes do.
type Client struct {
	config     Config
	dialer     *dialer
	clock      func() time.Duration // leaseClock, except in tests
	isClockRaw bool                 // NTP does not slew it
	wake       chan struct{}        // wakes the supervisor
	readSlots  chan struct{}        // has an element for each read in progress, so that further ones wait in order
	warnedKeys sync.Map             // of warnOfKey
	goroutines sync.WaitGroup       // of spawn

	// mu guards the fields below, and the session, links and acquires of this client. It is never
	// held during I/O or while the application's code runs.
	mu           sync.Mutex
	pool         *connectionPool
	spares       spares
	link         *link    // to the leader or a node that relays to it, or nil
	session      *session // or nil
	lost         lostSessions
	connected    *event // the end of the next search
	reads        int    // in progress
	usedAt       time.Time
	warnAt       time.Time       // of an outage, or zero
	ownWaits     map[string]bool // the names in the warnings of warnOfOwnHolds since ownWaitsAt
	ownWaitsAt   time.Time
	slowdown     time.Duration // a factor, which keeps the client from redialing a slow leader forever
	alarm        alarm         // of the supervisor
	alarmAt      time.Duration // by Client.clock
	isResting    bool          // The alarm was set while the client was quiet.
	isSupervised bool
	isClosing    bool
	closeBy      time.Time
	closed       event

	hasDroppedSpares bool // after a denial, and until the cluster accepts a link
}

// An event happens once. err is valid after done is closed.
type event struct {
	done chan struct{}
	err  error
}

// New returns a client. It reads the TLS files and the access token, but connects only when the
// first request needs it.
func New(config Config) (*Client, error) {
	c := &Client{config: config, clock: leaseClock, isClockRaw: isLeaseClockRaw, wake: make(chan struct{}, 1), slowdown: 1,
		readSlots: make(chan struct{}, readsMax), connected: &event{done: make(chan struct{})}, closed: event{done: make(chan struct{})}}
	if err := c.config.complete(); err != nil {
		return nil, err
	}
	dialer, err := newDialer(&c.config)
	if err != nil {
		return nil, err
	}
	random := rand.New(rand.NewSource(time.Now().UnixNano()))
	c.dialer, c.pool = dialer, newConnectionPool(&c.config, random, c)
	c.spares = spares{client: c, random: random, budget: spareBudget{totals: processSpares}, reviewAt: never,
		newest: identity{dialer.ca.first(), dialer.certificate.first(), dialer.token.first()}}
	return c, nil
}

// Close fails all waiting requests with ErrClosed, and cancels the contexts of all locks. It does
// not release those locks, because their code may still run. Instead it waits, for at most
// Config.Timeout, until their holders have called Unlock and the cluster has confirmed it. These locks
// end together as expired, so their lock-delay applies.
//
// If the wait times out, the remaining locks expire after the TTL, and Close returns an error. Further
// calls return the same result.
func (c *Client) Close() error {
	c.mu.Lock()
	if !c.isClosing {
		c.isClosing, c.closeBy = true, time.Now().Add(c.config.Timeout)
		c.announce(ErrClosed)
		if s := c.session; s != nil {
			s.failWaiters(ErrClosed)
			s.loseHolds(stageHeld, "the client was closed", ErrClosed)
		}
		c.activate()
		notify(c.wake)
	}
	c.mu.Unlock()
	<-c.closed.done
	ended := make(chan struct{})
	go func() {
		c.goroutines.Wait()
		close(ended)
	}()
	awaitDone(ended)
	return c.closed.err
}

// activate starts the supervisor unless it is running, and wakes it if there is no link.
func (c *Client) activate() {
	c.usedAt = time.Now()
	if !c.isSupervised {
		c.isSupervised = true
		go c.supervise()
	}
	if c.link == nil {
		notify(c.wake)
	}
}

// supervise does everything that depends on time, until the client is idle or closed.
func (c *Client) supervise() {
	alarm := newAlarm(c.wake, c.spawn)
	defer alarm.close()
	for isRunning := true; isRunning; {
		<-c.wake
		c.mu.Lock()
		c.alarm, c.isResting = alarm, false
		if s := c.session; s != nil {
			s.tick()
		}
		c.flush()
		now := c.clock()
		c.spares.review(now)
		poolDueAt := c.maintainLink(now)
		c.warnOfOutage()
		if isRunning = !c.stopIfDone(); isRunning {
			c.setAlarm(poolDueAt)
		}
		c.mu.Unlock()
	}
}

// setAlarm plans the supervisor's next run, at dueAt or earlier. A quiet client rests until its next
// ping or renewal. Otherwise the supervisor polls, which also reveals a suspend that the alarm misses.
func (c *Client) setAlarm(dueAt time.Duration) {
	s, now := c.session, c.clock()
	wait, rest := min(c.config.outageMax()/20, pollMax), c.config.pingInterval()
	if c.isResting = c.alarm.countsSuspend && c.isQuiet(); c.isResting {
		if s != nil { // NTP can slow the alarm, so the last step to a deadline is short.
			rest = min(min(rest, s.untilPing(now)), min(s.renewAt, s.nextDeadline()-pollMax)-now)
		}
		if rest > 0 { // A refused ping stays due, and must not be repeated at once.
			wait = rest + time.Millisecond
		}
	}
	if s != nil {
		dueAt = min(dueAt, s.nextDeadline())
	}
	c.alarmAt = min(dueAt, now+wait)
	c.alarm.set(c.alarmAt - now)
}

// isQuiet reports whether the client has a link, and no request is unsent or lacks a reply that is due.
func (c *Client) isQuiet() bool {
	if s := c.session; s != nil && !(s.isAttached && s.pausedUntil.IsZero() && s.window.isSettled() && s.unsent.Len() == 0) {
		return false
	}
	return c.link != nil && c.link.owed == 0 && c.pool.mode == modeSettled && len(c.lost.requests) == 0 && !c.isClosing
}

// stopIfDone closes the session and the connection if the client has been idle for long, or is
// closing. It reports whether both are gone.
func (c *Client) stopIfDone() bool {
	s := c.session
	if c.reads > 0 || len(c.lost.requests) > 0 || (s != nil && !s.isEmpty()) {
		c.usedAt = time.Now()
	}
	if !c.isClosing && time.Since(c.usedAt) < idleMax {
		return false
	}
	if s != nil && !s.retire() && (!c.isClosing || time.Now().Before(c.closeBy)) {
		return false
	}
	if s != nil {
		if c.isClosing && s.holds > 0 {
			c.closed.err = fail(ErrClosed, "Close was called with %d locks held, which expire after the TTL of %v; "+
				"call Unlock first", s.holds, c.config.TTL)
		} else if c.isClosing && len(s.acquires) > 0 {
			c.closed.err = fail(ErrUnavailable, "%d locks or requests may remain for the TTL of %v: %s",
				len(s.acquires), c.config.TTL, c.describeOutage())
		} else if s.lostUntilMs == neverMs {
			c.closed.err = fail(ErrUnavailable, "lost locks may remain for the TTL of %v: %s", c.config.TTL, c.describeOutage())
		}
		s.end("the client was closed")
	}
	c.spares.review(c.clock())
	c.pool.stop()
	c.setLink(nil)
	c.isSupervised = false
	if c.isClosing {
		close(c.closed.done)
	}
	return true
}

// flush sends the requests of sessions that are due.
func (c *Client) flush() {
	if c.link == nil {
		return
	}
	c.lost.flush(c.link) // This comes first, so that a try does not find the client's own lost lock.
	if c.session != nil {
		c.session.flush(c.link)
	}
	if c.isResting && !c.isQuiet() {
		c.setAlarm(c.alarmAt)
	}
}

// maintainLink searches for the cluster if there is work and no link, or if the link is silent. A
// silent link stays until the search succeeds, because its node may only be slow. It returns the
// time of the pool's next step.
func (c *Client) maintainLink(now time.Duration) time.Duration {
	pool, l := c.pool, c.link
	hasWork := c.session != nil || c.reads > 0 || len(c.lost.requests) > 0 || pool.probe.isAstray(now)
	// A search outlasts its callers. Otherwise calls with short deadlines might never get a link.
	isIdle := !hasWork && time.Since(c.usedAt) > dialTimeout
	switch {
	case c.isLinkHealthy():
		if l.isSilent(c.silenceMax() / 3) {
			l.testLiveness()
		}
		if pool.mode != modeSettled {
			pool.settle(l, now)
		}
	case isIdle:
		pool.stop()
	case !hasWork || pool.isSearching():
	case l != nil:
		pool.book.errors[l.address.endpoint] = "no response"
		pool.searchBeside(now)
	default:
		pool.search(nil, now)
	}
	if pool.mode == modeStopped || (isIdle && len(pool.links) == 0) { // An idle client stays at its relay.
		return never
	}
	if now >= pool.dueAt {
		if found, err := pool.step(now); err != nil {
			c.endSearch(err, now)
		} else if found != nil {
			c.adopt(found)
		}
	}
	return pool.dueAt
}

func (c *Client) hasHolds() bool { return c.session != nil && c.session.holds > 0 }

func (c *Client) silenceMax() time.Duration {
	timeout := clamp(c.config.outageMax()/6, 250*time.Millisecond, 500*time.Millisecond) * c.slowdown
	if c.link.isRelay() { // A relay has two hops.
		return 2 * timeout
	}
	return timeout
}

func (c *Client) isLinkHealthy() bool {
	return c.link != nil && !c.link.isSilent(c.silenceMax()+c.link.roundTrip)
}

// isReachable reports whether the client has a link that is not known to be silent.
func (c *Client) isReachable() bool {
	return c.link != nil && !c.pool.isSearching()
}

func (c *Client) warnOfOutage() {
	isWaiting := c.reads > 0 && !(c.isReachable() && c.link.isAccepted)
	if s := c.session; s != nil && s.callers > 0 {
		isWaiting = !(c.isReachable() && s.isAttached)
	}
	if !isWaiting {
		c.warnAt = time.Time{}
	} else if c.warnAt.IsZero() {
		c.warnAt = time.Now().Add(clamp(c.config.Timeout, 0, 10*time.Second))
	} else if time.Now().After(c.warnAt) {
		c.warnAt = time.Now().Add(time.Minute)
		c.config.warn("still waiting for the cluster: %s", c.describeOutage())
	}
}

// endSearch handles an error of the pool.
func (c *Client) endSearch(err error, now time.Duration) {
	s := c.session
	if c.pool.mayFollow(err) && !c.hasHolds() {
		c.pool.forgetCluster(now)
		c.setLink(nil)
		if s != nil {
			s.end("its cluster was replaced")
		}
		return
	}
	c.pool.giveUp(now)
	c.announce(err)
	c.lost.requests = nil
	if s != nil {
		s.failWaiters(err)
		if s.id == 0 || s.checkDeadline() <= 0 {
			s.end("")
		}
	}
}

func (c *Client) adopt(found *link) {
	if c.link != nil && !c.isLinkHealthy() && proto.Equal(c.link.hello.Leader, found.hello.Leader) && c.slowdown < slowdownMax {
		c.slowdown *= 2
	}
	c.announce(nil)
	c.setLink(found)
	c.flush()
}

// announce wakes the reads that wait for a link.
func (c *Client) announce(err error) {
	c.connected.err = err
	close(c.connected.done)
	c.connected = &event{done: make(chan struct{})}
}

func (c *Client) setLink(l *link) {
	if c.link != nil {
		c.closeLink(c.link)
	}
	c.link = l
	if c.session != nil {
		c.session.detach()
	}
	if l != nil {
		l.pending, l.heardAt = map[uint32]request{}, time.Now()
	}
}

// dropLink gives up the link in use. The session repeats its unanswered requests on the next one.
// hint may be nil.
func (c *Client) dropLink(reason string, hint *pb.LeaderHint) {
	c.pool.book.errors[c.link.address.endpoint] = reason
	c.pool.search(hint, c.clock())
	c.setLink(nil)
	notify(c.wake)
}

// onLeaderLost is like dropLink, but the pool may keep the connection.
func (c *Client) onLeaderLost(l *link, reason string, hint *pb.LeaderHint) {
	if l.offers(featurePoll) {
		l.owner, l.out = c.pool.takeBack(l, c.clock()), l.out[:0]
	}
	c.dropLink(reason, hint)
}

// hintOf never returns nil, because an error without a hint also ends the leader that a relay has named.
func hintOf(message interface{ GetLeader() *pb.LeaderHint }) *pb.LeaderHint {
	hint := message.GetLeader()
	setDefault(&hint, &pb.LeaderHint{})
	return hint
}

// onFrame handles a frame on the link in use.
func (c *Client) onFrame(l *link, f frame, now time.Time) {
	if f.op == opHello { // The node has sent it while the link was still a spare.
		return
	}
	if f.op != opWatch && f.op != opStatus { // A relaying node answers these without the leader.
		l.heardAt = now
	}
	if f.id != 0 {
		c.onReply(l, f)
		return
	}
	switch m := f.message.(type) {
	case *pb.Reason:
		c.dropLink(string(m.Message), nil)
	case *pb.NotLeader:
		c.onLeaderLost(l, "the node is no longer the leader", hintOf(m))
	case interface{ GetSessionId() uint64 }:
		if s := c.session; s != nil && s.id != 0 && s.id == m.GetSessionId() {
			s.onPush(f.message)
		}
	default:
		c.dropLink("the node sent an unexpected frame", nil)
	}
}

func (c *Client) onReply(l *link, f frame) {
	r, ok := l.take(f)
	if !ok {
		c.dropLink("the node sent a reply that matches no request", nil)
		return
	}
	if f.id == l.testID {
		l.testID = 0
		return
	}
	refusal, _ := f.message.(*pb.Error)
	switch refusal.GetCode() {
	// No other process knows the session's nonce, so a late attach of this client causes STALE_EPOCH.
	case pb.ErrorCode_ERROR_CODE_NOT_LEADER, pb.ErrorCode_ERROR_CODE_UNAVAILABLE, pb.ErrorCode_ERROR_CODE_STALE_EPOCH:
		c.onLeaderLost(l, string(refusal.Message), hintOf(refusal))
		return
	}
	if refusal != nil && (needsOtherLink(refusal) || c.fallsBack(l, f.op, refusal)) {
		c.dropLink(string(refusal.Message), hintOf(refusal))
		return
	}
	if f.op != opPing && f.op != opWatch && f.op != opStatus {
		c.pool.onServed()
	}
	isRenewal := refusal == nil && (f.op == opOpen || f.op == opAttach || f.op == opKeepAlive)
	isFailover := f.op == opAttach && l.isReused && !l.isRelay() // The leader is busy with the other clients.
	if isRenewal && !isFailover && time.Since(l.membersAt) > membersAge {
		l.membersAt = time.Now()
		l.send(opStatus, &pb.StatusRequest{}, c.onStatus)
	}
	r.onReply(f.message)
	// An open session belongs to a principal, so only its attach proves new credentials.
	if s := c.session; !l.isAccepted && refusal == nil && (s == nil || s.id == 0 || s.isAttached) {
		l.isAccepted, c.hasDroppedSpares = true, false
		l.identity.ca.accept()
		l.identity.certificate.accept()
		l.identity.token.accept()
	}
}

func (c *Client) onStatus(reply proto.Message) {
	c.link.roundTrip = clamp(time.Since(c.link.membersAt), 0, c.link.roundTrip)
	if status, ok := reply.(*pb.StatusReply); ok {
		c.pool.onMembers(status, c.clock())
		notify(c.wake)
		for _, member := range status.Members {
			c.dialer.prefetch(hostOf(addressOf(member)))
		}
	}
}

// needsOtherLink reports whether the client must reconnect and repeat its requests.
func needsOtherLink(refusal *pb.Error) bool {
	switch refusal.Code {
	case pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED,
		pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED, pb.ErrorCode_ERROR_CODE_SESSION_ENDED,
		pb.ErrorCode_ERROR_CODE_BAD_SEQUENCE, pb.ErrorCode_ERROR_CODE_WRONG_SECRET:
		return false
	}
	return true
}

// fallsBack reports whether a denial should be retried with other credentials. An attach tries them
// until the session's deadline. Other requests fall back only from new credentials, so that the
// caller learns of a real denial at once.
func (c *Client) fallsBack(l *link, op opcode, refusal *pb.Error) bool {
	if l.isAccepted || refusal.Code != pb.ErrorCode_ERROR_CODE_PERMISSION_DENIED {
		return false
	}
	if l.isReused && !c.hasDroppedSpares { // Its credentials may be outdated, and so may those of the other spares.
		c.hasDroppedSpares = true
		c.pool.stop()
		return true
	}
	principal := l.identity.principal()
	retries, hasOther := principal.status()
	if op == opAttach {
		retries = hasOther && c.session != nil && c.clock() < c.session.lease.deadline()
	}
	if retries {
		principal.refuse(l.address.endpoint, errors.New(string(refusal.Message)), false)
	}
	return retries
}

// describeOutage explains why requests get no reply.
func (c *Client) describeOutage() string {
	if s := c.session; s != nil && s.overload != "" && c.link != nil {
		return s.overload
	}
	return c.pool.book.describeErrors()
}

func retryAfter(refusal *pb.Error) time.Duration {
	return clamp(time.Duration(refusal.RetryAfterMs)*time.Millisecond, 20*time.Millisecond, time.Second)
}
