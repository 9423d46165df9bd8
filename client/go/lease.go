package lockd

import (
	"time"

	"lockd/internal/pb"
)

// A lease computes how long a session and its holds are certainly alive. Its times are those of
// Client.clock at which answered requests were sent. docs/reference/protocol.md has the reasons.
type lease struct {
	ttl, grace    time.Duration
	isClockRaw    bool
	renewedAt     time.Duration // an open, attach or keep-alive
	clusterTimeMs int64         // in the reply to that request
	pingedAt      time.Duration // an open, attach or ping
	prompt        renewal       // a recent one that the cluster has executed without much delay
}

type renewal struct {
	sentAt        time.Duration
	clusterTimeMs int64
}

func newLease(c *Client) lease {
	expired := c.clock() - c.config.TTL
	return lease{ttl: c.config.TTL, grace: c.config.Grace, isClockRaw: c.isClockRaw, renewedAt: expired, pingedAt: expired}
}

func (l *lease) renew(sent time.Duration, stamp *pb.Stamp) {
	if sent > l.renewedAt {
		l.renewedAt, l.clusterTimeMs = sent, stamp.GetClusterTimeMs()
		if l.prompt == (renewal{}) || sent >= l.localTime(l.prompt, l.clusterTimeMs, l.clusterTimeMs) {
			l.prompt = renewal{sent, l.clusterTimeMs}
		}
	}
}

func (l *lease) deadline() time.Duration { return l.earlierOf(l.ttl, l.grace) }
func (l *lease) jeopardy() time.Duration { return l.earlierOf(l.ttl/2, l.grace/2) }

func (l *lease) isLimitedByGrace() bool { return l.deadline() < l.earlierOf(l.ttl, 0) }

func (l *lease) earlierOf(ttl, grace time.Duration) time.Duration {
	byTTL, byGrace := l.renewedAt+leaseLength(ttl, l.isClockRaw), l.pingedAt+leaseLength(grace, l.isClockRaw)
	if grace > 0 && byGrace < byTTL {
		return byGrace
	}
	return byTTL
}

// holdDeadline returns a time before which the maximum hold time of a grant does not end. Each
// renewal gives a safe one, but a slow renewal gives an early one.
func (l *lease) holdDeadline(grant *pb.Grant) time.Duration {
	return max(l.localTime(renewal{l.renewedAt, l.clusterTimeMs}, grant.GrantedTimeMs, grant.HoldDeadlineMs),
		l.localTime(l.prompt, grant.GrantedTimeMs, grant.HoldDeadlineMs))
}

func (l *lease) localTime(r renewal, grantedMs, deadlineMs int64) time.Duration {
	left := time.Duration(deadlineMs-r.clusterTimeMs) * time.Millisecond
	if before := grantedMs - r.clusterTimeMs; before > 0 {
		left -= time.Duration(before) * time.Millisecond / 100 // The cluster allows for drift only after the grant.
	}
	return r.sentAt + leaseLength(left, l.isClockRaw)
}
