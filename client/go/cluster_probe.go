package lockd

import (
	"errors"
	"time"
)

const followAfter = time.Minute // for which the endpoints must have led only to another cluster

var errOtherCluster = errors.New("the node belongs to another cluster")

// A clusterProbe decides which cluster a client uses ("Which cluster" in docs/reference/protocol.md).
//
// The first search dials all endpoints at once and compares their cluster ids, because two clusters
// would grant the same lock twice. Every later hello carries that id, and nodes of other clusters
// are skipped.
type clusterProbe struct {
	book      *addressBook
	outputs   poolOutputs
	clusterID uint64
	followAt  time.Duration // Another cluster's reply sets it, and any reply of this one clears it.
	hasWarned bool
}

// compare sets the cluster id once the other endpoints have had their time. It returns the end of
// that time.
func (p *clusterProbe) compare(answered, dials []*link, now time.Duration) (time.Duration, error) {
	first, endsAt, isHeard := answered[0], never, map[*address]bool{}
	for _, l := range answered {
		if l.hello.ClusterId != first.hello.ClusterId {
			return now, fail(ErrInvalid, "%s belongs to cluster %d and %s to cluster %d, and each would grant the same lock; "+
				"give endpoints of one cluster only", first.address.endpoint, first.hello.ClusterId, l.address.endpoint, l.hello.ClusterId)
		}
		isHeard[l.address] = true
		endsAt = min(endsAt, l.answeredAt+max(stragglerTimeout, l.answeredAt-l.since))
	}
	if now < endsAt && some(dials, func(l *link) bool { return !isHeard[l.address] }) {
		return endsAt, nil
	}
	p.clusterID = first.hello.ClusterId
	return now, nil
}

// onForeign handles the reply of another cluster.
func (p *clusterProbe) onForeign(a *address, reason string, isSearching bool, now time.Duration) {
	if a.isEndpoint && isSearching {
		p.followAt = min(p.followAt, now+followAfter)
	}
	if !p.hasWarned {
		p.hasWarned = true
		p.outputs.warn("skipping %s: %s; check the endpoints and the nodes' --client-advertise", a.endpoint, reason)
	}
}

// checkFailures returns an error if the failures of this search show that waiting cannot help.
func (p *clusterProbe) checkFailures(now time.Duration) error {
	endpoints, counts := len(p.book.endpoints), map[dialFailure]int{}
	for _, a := range p.book.endpoints {
		counts[a.failure]++
	}
	if p.clusterID == 0 && counts[failurePermanent] == endpoints {
		return fail(ErrUnavailable, "cannot connect with these settings: %s", p.book.describeErrors())
	}
	isReplaced := counts[failureForeign] == endpoints || (now >= p.followAt && 2*counts[failureForeign] >= endpoints)
	if isReplaced && !some(p.book.all(), func(a *address) bool { return a.failure == failureNone }) {
		return fail(ErrUnavailable, "all endpoints now belong to another cluster, as after a restore; "+
			"the client follows it after a minute, once its locks have ended: %s", p.book.describeErrors()).because(errOtherCluster)
	}
	return nil
}

// isAstray reports whether even an idle client must search, so that it notices if its own cluster
// returns in time.
func (p *clusterProbe) isAstray(now time.Duration) bool {
	return now < p.followAt && p.followAt != never
}

func (p *clusterProbe) forgetCluster() {
	p.outputs.warn("following a new cluster: the endpoints have not led to cluster %d for a minute", p.clusterID)
	p.clusterID, p.hasWarned = 0, false
}
