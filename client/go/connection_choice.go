package lockd

import "time"

// A connectionChoice decides which connection a search takes (rule 5 of "Finding the cluster" in
// docs/reference/protocol.md). The leader is taken at once. A relay may have to wait, because the
// later move to the leader costs a handshake.
type connectionChoice struct {
	patience     time.Duration // for the named leader, without the round trips
	silentLeader uint64        // of the link in use if that is still open or direct, and otherwise zero
	namedLeader  uint64        // by the last hello of this search that named one
	namedAt      time.Duration
	hasDialed    bool // A new dial has answered, so older links that are still silent have lost packets.
}

func (c *connectionChoice) onSearch(silentLeader uint64) {
	c.silentLeader, c.namedLeader, c.hasDialed = silentLeader, 0, false
}

func (c *connectionChoice) onHello(l *link, now time.Duration) {
	c.hasDialed = c.hasDialed || !l.isReused
	if leader := l.hello.Leader.GetNodeId(); leader != 0 && leader != c.namedLeader {
		c.namedLeader, c.namedAt = leader, now
	}
}

// relayAt returns from when the search may take this relay, or never.
func (c *connectionChoice) relayAt(relay *link, leader *address, links []*link, roundTrip time.Duration) time.Duration {
	if !relay.offers(featureRelay) {
		return never
	}
	if !relay.offers(featurePoll) { // The connection cannot be kept for later.
		return -never
	}
	isInReach := (c.namedLeader == c.silentLeader && !c.hasDialed) || some(links, func(l *link) bool {
		mayAnswer := l.state != stateDialing && !(c.hasDialed && l.isUnheard)
		return mayAnswer && (l.node == c.namedLeader || (l.address == leader && leader != relay.address))
	})
	var wait time.Duration
	if isInReach {
		wait = c.patience + 3*roundTrip
	}
	return max(c.namedAt+wait, relay.relayAt)
}
