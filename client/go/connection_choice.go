package lockd

import "time"

// A connectionChoice decides which connection a search takes (rule 5 of "Finding the cluster" in
// docs/reference/protocol.md). The leader is taken at once. A relay may have to wait, because it and
// the later move cost two handshakes.
type connectionChoice struct {
	leaderPatience time.Duration
	isDirect       bool   // The last search ended at a leader's own address.
	usedLeader     uint64 // the node that led then
	namedLeader    uint64 // by the last hello of this search that named one
	namedAt        time.Duration
}

func (c *connectionChoice) onSearch() { c.namedLeader = 0 }

// onHello records a hello that arrives during a search, and names another node as the leader.
func (c *connectionChoice) onHello(l *link, now time.Duration) {
	if leader := l.hello.Leader.GetNodeId(); leader != c.namedLeader {
		c.namedLeader, c.namedAt = leader, now
	}
}

func (c *connectionChoice) onTaken(l *link, leader *address) {
	c.isDirect, c.usedLeader = !l.isRelay() && leader == l.address, l.hello.Leader.GetNodeId()
}

// relayAt returns from when the search that began at beganAt may take this relay, or never.
func (c *connectionChoice) relayAt(relay *link, leader *address, links []*link, beganAt, roundTrip time.Duration) time.Duration {
	if !relay.offers(featureRelay) {
		return never
	}
	if !relay.offers(featurePoll) { // The connection cannot be kept for later.
		return -never
	}
	// A new leader is busy with the other clients. The old one may be stuck behind a proxy, so it gets
	// only as long as the other nodes have needed.
	patience, earliest := c.leaderPatience, -never
	if c.usedLeader == 0 || c.usedLeader == c.namedLeader {
		patience, earliest = min(patience, c.namedAt-beganAt), relay.relayAt
	}
	hasAccepted := some(links, func(l *link) bool {
		return l.state != stateDialing && (l.node == c.namedLeader || l.address == leader)
	})
	var wait time.Duration
	if leader != relay.address && (hasAccepted || c.isDirect) {
		wait = step + 3*roundTrip
		if hasAccepted {
			wait = max(wait, patience)
		}
	}
	return max(c.namedAt+wait, earliest)
}
