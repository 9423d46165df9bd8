package lockd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"lockd/internal/pb"
)

// An Election chooses one leader among the processes that campaign under its name. The leader is
// the holder of the exclusive lock with that name.
type Election struct {
	client *Client
	name   string
}

// A Leader describes the winner of an election. The zero value means that there is none.
type Leader struct {
	Value string // as given to Campaign or Run
	Owner string // its Config.Owner
	Token uint64 // the fencing token of its term
}

// Election returns the election with this name. It sends no request.
func (c *Client) Election(name string) *Election { return &Election{c, name} }

// Campaign waits until this caller is the leader, and returns the lock of its term. Unlock resigns.
// Observers see value, which is typically the leader's address.
func (e *Election) Campaign(ctx context.Context, value string) (*Lock, error) {
	return e.client.Lock(ctx, e.name, Value(value))
}

// Run campaigns and calls lead, whose context is cancelled if ctx or the term ends. After a lost
// term, Run logs lead's error and campaigns again. If lead returns during its term, Run resigns and
// returns lead's error. It also returns if a campaign fails, except while the client waits to follow
// a new cluster.
func (e *Election) Run(ctx context.Context, value string, lead func(context.Context, *Lock) error) error {
	for {
		lock, err := e.Campaign(ctx, value)
		if errors.Is(err, errOtherCluster) {
			pause(ctx, time.Second)
			continue
		}
		if err != nil {
			return err
		}
		if err = lock.guard(ctx, lead); lock.Err() == ErrUnlocked {
			return err
		}
		if err != nil && !errors.Is(err, ErrLost) && !errors.Is(err, context.Canceled) && !errors.Is(err, ctx.Err()) {
			e.client.config.warn("the leader of %q failed after the end of its term: %v", e.name, err)
		}
	}
}

// Leader returns the current leader. The read is linearizable, and takes at most Config.Timeout.
func (e *Election) Leader(ctx context.Context) (Leader, error) {
	record, err := e.client.readLockInTime(ctx, e.name)
	return leaderOf(record), err
}

// Observe calls report with the current leader, and then after each change. It can skip a term that
// has already ended. It survives failovers and outages, and returns when ctx ends, the client is
// closed, or the cluster refuses a request. During an outage, the client logs warnings.
func (e *Election) Observe(ctx context.Context, report func(Leader)) error {
	var known *Leader
	for {
		record, index, err := e.client.readLock(ctx, e.name)
		if err == nil {
			if leader := leaderOf(record); known == nil || *known != leader {
				known = &leader
				report(leader)
			}
			// A node that is cut off from its cluster reports no events. The next read reveals that.
			err = e.watch(ctx, index)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return err
		}
	}
}

// watch waits for up to a second for an event after this log index.
func (e *Election) watch(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // The node may be frozen.
	defer cancel()
	_, err := e.client.read(ctx, fmt.Sprintf("cannot watch election %q", e.name), opWatch,
		&pb.WatchRequest{Name: []byte(e.name), AfterIndex: index, WaitMs: 1000})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// leaderOf skips delays and reservations. A revoked leader counts, because it may still be working.
func leaderOf(record *pb.LockRecord) Leader {
	for _, hold := range record.GetHolds() {
		if modeOf(hold) == Exclusive && hold.Token != 0 && !hold.IsClosed && !hold.IsRestored {
			return Leader{string(hold.Value), string(hold.OwnerId), hold.Token}
		}
	}
	return Leader{}
}
