package lockd

import (
	"math/rand"
	"time"
)

// A sparePlan decides what to dial and keep between searches (rule 2 of "Finding the cluster" in
// docs/reference/protocol.md). It wants a spare to each other node, as far as the budget allows, or
// else one through a balancer. If the client uses a relay, it also wants the leader.
type sparePlan struct {
	book        *addressBook
	links       *[]*link // of the pool
	random      *rand.Rand
	budget      int
	usedNode    uint64
	misses      int  // dials in a row that a balancer has led to the node in use
	isSupported bool // If the node in use does not count spares apart, the others probably do not either.
}

func (s *sparePlan) begin(used *link, now time.Duration) {
	s.usedNode, s.isSupported, s.misses = used.node, used.offers(featureSpare), 0
	for _, a := range s.book.all() {
		a.lostAt = now
		a.dialAt = s.nextDialAt(a, now)
	}
}

func (s *sparePlan) sparesWanted() int {
	switch {
	case !s.isSupported:
		return 0
	case len(s.book.members) > 0:
		return len(s.book.members) - 1
	}
	return len(s.book.endpoints) - 1
}

func (s *sparePlan) nextDialAt(a *address, now time.Duration) time.Duration {
	least := sparePauseMin
	if s.book.isBalancer(a) {
		least = balancerPauseMin
	}
	return now + jitter(s.random, clamp(now-a.lostAt, least, sparePauseMax))
}

func (s *sparePlan) endRefusals(now time.Duration) {
	for _, a := range s.book.all() {
		a.dialAt = min(a.dialAt, s.nextDialAt(a, now))
	}
}

func (s *sparePlan) isWanted(a *address, now time.Duration) bool {
	node := s.book.nodeAt(a)
	isLeaders := s.book.isLeaders(a, node)
	if isLeaders {
		node = s.book.leaderNode
	}
	current := filter(*s.links, func(l *link) bool { return !l.isOutdated })
	for _, l := range current {
		if l.hello == nil && l.address == a {
			return false
		}
		if node != 0 && l.node == node && (l.hello == nil || now < l.overdueAt) {
			return false
		}
	}
	hasRoom := len(current) < s.budget
	if s.book.isBalancer(a) { // Dials to hidden members must not keep it from being dialed.
		hasRoom = !some(current, func(l *link) bool { return l.hello != nil })
	}
	return isLeaders || (hasRoom && a.mayHaveSpare() && s.needs(node))
}

// onHello reports whether the link can be a spare.
func (s *sparePlan) onHello(l *link) bool {
	if l.node == s.usedNode {
		s.misses++
		return false
	}
	s.misses = 0
	return l.offers(featureSpare)
}

// surplus returns the links to close. Those that have answered are kept first.
func (s *sparePlan) surplus() (surplus []*link) {
	var spares, dials []*link
	current := filter(*s.links, func(l *link) bool { return l.hello != nil && !l.isOutdated })
	for _, l := range *s.links {
		isDial, isBalanced := l.hello == nil, s.book.isBalancer(l.address)
		switch {
		case l.isSuccessor:
		case !isDial && !l.offers(featureSpare):
			surplus = append(surplus, l)
		case s.book.isLeaders(nil, l.node) || (isDial && l.address == s.book.leader):
		case !s.needs(l.node) || !l.address.mayHaveSpare() || (isBalanced && len(current) > 0 && l != current[0]):
			surplus = append(surplus, l)
		case l.isOutdated || (isDial && isBalanced):
		case isDial:
			dials = append(dials, l)
		default:
			spares = append(spares, l)
		}
	}
	kept := append(spares, dials...)
	return append(surplus, kept[min(s.budget, len(kept)):]...)
}

func (s *sparePlan) onFailure(failed *link, isRefused bool, now time.Duration) {
	for _, l := range *s.links {
		if l.address == failed.address && failed.node != s.usedNode { // Its replacement has failed.
			l.isOutdated = false
		}
	}
	isRefused = isRefused || (failed.hello != nil && s.misses >= balancerTries)
	for _, a := range s.book.all() {
		mayReachIt := a.node == failed.node || s.book.isBalancer(a)
		if a != failed.address && (failed.hello == nil || !mayReachIt) {
			continue
		}
		if failed.hello != nil && now >= failed.dialedAt+spareLasted { // Otherwise, the pauses keep growing.
			a.lostAt = now
		}
		if isRefused && !s.book.isLeaders(a, s.book.nodeAt(a)) {
			a.dialAt = now + jitter(s.random, refusedSparePause)
		} else {
			a.dialAt = s.nextDialAt(a, now)
		}
	}
}

// needs takes zero for an address that has never answered.
func (s *sparePlan) needs(node uint64) bool {
	isMember := contains(s.book.members, node) || len(s.book.members) == 0
	return s.isSupported && s.budget > 0 && (node == 0 || (node != s.usedNode && isMember))
}
