package lockd

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// LockInfo is the state of a name at one moment. Holders and Delayed describe only its 100 oldest holds, including delayed ones.
type LockInfo struct {
	Holders []Holder // oldest first; at most 100, and fewer if their values are large
	Waiters int
	Delayed bool // A hold that has ended or was revoked still blocks the name.
}

// A Holder describes one hold of a name.
type Holder struct {
	Value string
	Owner string // its Config.Owner
	Token uint64
	Mode  Mode
}

// Read returns the state of a lock. The read is linearizable, and takes at most Config.Timeout.
func (c *Client) Read(ctx context.Context, name string) (LockInfo, error) {
	record, err := c.readLockInTime(ctx, name)
	return newLockInfo(record), err
}

func (c *Client) readLockInTime(ctx context.Context, name string) (*pb.LockRecord, error) {
	limited, cancel := context.WithTimeout(ctx, c.config.Timeout)
	defer cancel()
	record, _, err := c.readLock(limited, name)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	return record, err
}

// readLock returns the state of a lock, and the log index of that state.
func (c *Client) readLock(ctx context.Context, name string) (*pb.LockRecord, uint64, error) {
	if err := checkName(len(name)); err != nil {
		return nil, 0, err
	}
	message, err := c.read(ctx, fmt.Sprintf("cannot read lock %q", name), opGetLock, &pb.GetLockRequest{Name: []byte(name)})
	reply, _ := message.(*pb.GetLockReply)
	return reply.GetLock(), reply.GetStamp().GetAppliedIndex(), err
}

func newLockInfo(record *pb.LockRecord) LockInfo {
	info := LockInfo{Waiters: int(record.GetWaiters())}
	for _, hold := range record.GetHolds() {
		if hold.IsClosed || hold.IsRevoked {
			info.Delayed = true
		} else if hold.Token != 0 { // Otherwise it is a reservation.
			info.Holders = append(info.Holders, Holder{string(hold.Value), string(hold.OwnerId), hold.Token, modeOf(hold)})
		}
	}
	return info
}

func modeOf(hold *pb.HoldRecord) Mode {
	switch hold.Mode {
	case pb.LockMode_LOCK_MODE_EXCLUSIVE:
		return Exclusive
	case pb.LockMode_LOCK_MODE_PERMITS:
		return Permits(int(hold.Permits), int(hold.Of))
	}
	return Mode{kind: hold.Mode}
}

// read sends a request that needs no session, and repeats it after failovers until ctx ends.
func (c *Client) read(ctx context.Context, subject string, op opcode, message proto.Message) (proto.Message, error) {
	cause := ""
	for ctx.Err() == nil {
		reply, err := c.readOnce(ctx, op, message)
		if refusal, _ := reply.(*pb.Error); refusal.GetCode() == pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED {
			cause = string(refusal.Message)
			pause(ctx, retryAfter(refusal))
		} else if refusal != nil {
			return nil, fail(kindOf(refusal), "%s: %s", subject, refusal.Message)
		} else if reply != nil || err != nil {
			return reply, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	setDefault(&cause, c.pool.book.describeErrors())
	return nil, fail(ErrUnavailable, "%s: %s", subject, cause)
}

// readOnce returns neither a reply nor an error if ctx ends or the client gets a new link first.
func (c *Client) readOnce(ctx context.Context, op opcode, message proto.Message) (reply proto.Message, err error) {
	select {
	case c.readSlots <- struct{}{}:
		defer func() { <-c.readSlots }()
	case <-ctx.Done():
		return nil, nil
	}
	c.mu.Lock()
	if c.isClosing {
		c.mu.Unlock()
		return nil, ErrClosed
	}
	c.reads++
	c.activate()
	connected, replies := c.connected, make(chan proto.Message, 1)
	if l := c.link; l != nil && len(l.pending) < pendingMax {
		l.send(op, message, func(reply proto.Message) { replies <- reply })
		c.flush()
	} else if l != nil {
		replies <- &pb.Error{Code: pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED, RetryAfterMs: 100,
			Message: []byte(l.address.endpoint + " has not replied to this client's earlier requests")}
	}
	c.mu.Unlock()
	select {
	case reply = <-replies:
	case <-connected.done:
		err = connected.err
	case <-ctx.Done():
	}
	c.mu.Lock()
	c.reads--
	c.mu.Unlock()
	return reply, err
}
