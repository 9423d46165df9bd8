package lockd

import (
	"context"
	"errors"
	"runtime"
	"time"

	"lockd/internal/pb"
)

// A connection does the I/O of a link, from its dial to its close. One goroutine reads it and one
// writes it, whether it is in use or in the pool. So a poll follows all requests of an earlier use.
type connection struct {
	cancel func()        // closes it
	wake   chan struct{} // signals that out has bytes

	// The dial sets these before the pool gets the first frame.
	transport
	versionsTried identity // for this connection or its replacement; Client.mu guards later changes

	// Client.mu guards these fields.
	owner *link // nil once it is closed
	out   []byte
}

func (c *Client) startDial(l *link) {
	ctx, cancel := context.WithCancel(context.Background())
	conn := &connection{cancel: cancel, wake: make(chan struct{}, 1), owner: l}
	l.connection = conn
	report := func(event func()) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if conn.owner != nil {
			event()
			notify(c.wake)
		}
	}
	to := dial{address: l.address.endpoint, clusterID: c.pool.probe.clusterID, turn: l.address.turn, isQuiet: !c.pool.isSearching(),
		onShortage:  func() { report(func() { c.spares.budget.onShortage(c.clock()) }) },
		onConnected: func() { report(func() { c.pool.onConnected(l, c.clock()) }) },
		onHandshake: func() { report(func() { c.pool.onHandshake(l, c.hasHolds(), c.clock()) }) }}
	c.spawn(func() {
		opened, first, err := c.dialer.dial(ctx, to)
		if err != nil {
			report(func() { c.onBroken(conn, err) })
			return
		}
		conn.transport, conn.versionsTried = opened, opened.identity
		c.spawn(func() { c.readLoop(conn, first) })
		c.spawn(func() { c.writeLoop(conn, ctx.Done()) })
		<-ctx.Done()
		conn.socket.Close()
	})
}

func (c *Client) sendPoll(l *link) {
	l.out = appendFrame(l.out, opHello, 0, 0, &pb.ClientHello{})
	notify(l.wake)
}

// closeLink leaves the connection open if the pool has taken it back.
func (c *Client) closeLink(l *link) {
	if l.owner == l {
		l.owner = nil
		l.cancel()
	}
}

func (c *Client) warn(format string, args ...any) { c.config.warn(format, args...) }

// spawn starts a goroutine that Close waits for.
func (c *Client) spawn(run func()) {
	c.goroutines.Add(1)
	go func() {
		defer c.goroutines.Done()
		run()
	}()
}

func (c *Client) writeLoop(conn *connection, closed <-chan struct{}) {
	var batch []byte
	for {
		select {
		case <-conn.wake:
		case <-closed:
			return
		}
		// Goroutines that are ready to run add their requests first, so that one write sends all.
		runtime.Gosched()
		c.mu.Lock()
		batch, conn.out = conn.out, batch[:0]
		c.mu.Unlock()
		if _, err := conn.stream.Write(batch); err != nil {
			c.mu.Lock()
			c.onBroken(conn, err)
			c.mu.Unlock()
			return
		}
	}
}

// readLoop begins with the frame that has ended the dial.
func (c *Client) readLoop(conn *connection, f frame) {
	for err := error(nil); ; f, err = conn.reader.next() {
		c.mu.Lock()
		for now := time.Now(); err == nil && conn.owner != nil; f, err = conn.reader.next() {
			if l := conn.owner; l == c.link {
				c.onFrame(l, f, now)
			} else {
				c.pool.onFrame(l, f, c.clock())
				notify(c.wake)
			}
			if !conn.reader.hasFrame() {
				break
			}
		}
		if err != nil {
			c.onBroken(conn, err)
		}
		if c.pool.isSearching() && c.isLinkHealthy() { // The node was only slow.
			c.pool.settle(c.link, c.clock())
			notify(c.wake)
		}
		c.flush()
		if (f.op == opPing || f.op == opKeepAlive) && c.isQuiet() {
			c.setAlarm(c.pool.dueAt)
		}
		if c.isClosing {
			notify(c.wake)
		}
		isOpen := conn.owner != nil
		c.mu.Unlock()
		if !isOpen {
			return
		}
	}
}

// onBroken handles the failure of a dial, a read or a write.
func (c *Client) onBroken(conn *connection, err error) {
	switch l, reason := conn.owner, describeNetworkError(err); {
	case l == nil:
		return
	case l == c.link:
		c.dropLink(reason, nil)
	case errors.As(err, new(permanentError)):
		c.pool.onFailure(l, reason, failurePermanent, c.clock())
	default:
		c.pool.onFailure(l, reason, failureTransient, c.clock())
	}
	notify(c.wake)
}
