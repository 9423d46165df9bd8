package lockd

import (
	"math/rand"
	"time"
)

// A sparePlan decides what to dial and keep between searches (rule 2 of "Finding the cluster" in
// docs/reference/protocol.md). It wants a spare to each other node, as far as the budget allows. If
// the client uses a relay, it also wants the leader.
type sparePlan struct {
	book        *addressBook
	links       *[]*link // of the pool
	random      *rand.Rand
	budget      int
	usedNode    uint64
	isSupported bool // If the node in use does not count spares apart, the others probably do not either.
}

func (s *sparePlan) begin(used *link, now time.Duration) {
	s.usedNode, s.isSupported = used.node, used.offers(featureSpare)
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
	return now + jitter(s.random, clamp(now-a.lostAt, sparePauseMin, sparePauseMax))
}

func (s *sparePlan) endRefusals(now time.Duration) {
	for _, a := range s.book.all() {
		a.dialAt = min(a.dialAt, s.nextDialAt(a, now))
	}
}

func (s *sparePlan) isWanted(a *address, now time.Duration) bool {
	isLeaders, node := s.book.isLeaders(a, a.node), a.node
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
	return isLeaders || (len(current) < s.budget && s.book.mayHaveSpare(a) && s.needs(node))
}

// surplus returns the links to close. Those that have answered are kept first.
func (s *sparePlan) surplus() (surplus []*link) {
	var spares, dials []*link
	for _, l := range *s.links {
		isDial := l.hello == nil
		switch {
		case l.isSuccessor:
		case !isDial && !l.offers(featureSpare):
			surplus = append(surplus, l)
		case s.book.isLeaders(nil, l.node) || (isDial && l.address == s.book.leader):
		case !s.needs(l.node) || !s.book.mayHaveSpare(l.address):
			surplus = append(surplus, l)
		case l.isOutdated:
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
		if l.node == failed.node { // Its replacement has failed.
			l.isOutdated = false
		}
	}
	for _, a := range s.book.all() {
		if a != failed.address && (failed.hello == nil || a.node != failed.node) {
			continue
		}
		if failed.hello != nil && now >= failed.dialedAt+spareLasted { // Otherwise, the pauses keep growing.
			a.lostAt = now
		}
		if isRefused && !s.book.isLeaders(a, a.node) {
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
