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
}

func newLease(c *Client) lease {
	expired := c.clock() - c.config.TTL
	return lease{ttl: c.config.TTL, grace: c.config.Grace, isClockRaw: c.isClockRaw, renewedAt: expired, pingedAt: expired}
}

func (l *lease) renew(sent time.Duration, stamp *pb.Stamp) {
	if sent > l.renewedAt {
		l.renewedAt, l.clusterTimeMs = sent, stamp.GetClusterTimeMs()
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

// holdDeadline returns a time before which the maximum hold time of a grant does not end.
func (l *lease) holdDeadline(grant *pb.Grant) time.Duration {
	left := time.Duration(grant.HoldDeadlineMs-l.clusterTimeMs) * time.Millisecond
	if before := grant.GrantedTimeMs - l.clusterTimeMs; before > 0 {
		left -= time.Duration(before) * time.Millisecond / 100 // The cluster allows for drift only after the grant.
	}
	return l.renewedAt + leaseLength(left, l.isClockRaw)
}
