package lockd

import (
	"math/rand"
	"sort"
	"time"
)

// A searchPlan decides what a search dials, and when (rules 3 and 4 of "Finding the cluster" in
// docs/reference/protocol.md).
type searchPlan struct {
	book    *addressBook
	probe   *clusterProbe
	links   *[]*link // of the pool
	random  *rand.Rand
	beganAt time.Duration // A search continues until a node has served a request.
	backoff time.Duration // zero until the first failure since then
	retryAt time.Duration
}

// begin returns the time of the first polls. The addresses start one step apart, so a prompt node
// costs one handshake. used may be nil.
func (s *searchPlan) begin(used *link, isFirst bool, sparePatience, now time.Duration) time.Duration {
	book, endpoints := s.book, s.book.endpoints
	startAt := max(now, s.retryAt)
	var endpointTurn, learnedTurn time.Duration
	if isFirst {
		s.beganAt, learnedTurn = now, step
	}
	if book.leader != nil {
		endpointTurn, learnedTurn = step, step
		if isFirst {
			startAt = now
		}
	}
	// A crowd spreads over the nodes. The address that has just failed comes last.
	s.random.Shuffle(len(endpoints), func(i, j int) { endpoints[i], endpoints[j] = endpoints[j], endpoints[i] })
	isLast := func(i int) bool { return used != nil && endpoints[i] == used.address }
	sort.SliceStable(endpoints, func(i, j int) bool { return !isLast(i) && isLast(j) })
	for _, a := range book.all() {
		a.failure = failureNone
		a.isTried = some(*s.links, func(l *link) bool { return l.hello != nil && (l.node == a.node || l.address == a) })
		var turn time.Duration
		switch {
		case a.isTried && a.isOwn:
			turn = step // It also waits until its spare is overdue.
		case a.isTried:
			turn = s.roundOf(a)
		case a == book.leader || s.probe.clusterID == 0:
		case a.isEndpoint:
			turn, endpointTurn = endpointTurn, endpointTurn+step
		default:
			turn, learnedTurn = learnedTurn, learnedTurn+step
		}
		a.dialAt = startAt + turn
		if book.isBalancer(a) && used != nil && some(*s.links, func(l *link) bool { return l.hello != nil && l.node != used.node }) {
			// A spare will probably hear of the leader by then.
			a.dialAt, a.isTried = max(a.dialAt, s.beganAt+sparePatience), true
		}
	}
	return startAt
}

// peersOf returns the number of endpoints, or of learned addresses, which take turns with this one.
func (s *searchPlan) peersOf(a *address) int {
	switch {
	case s.probe.clusterID == 0:
		return 1
	case a.isEndpoint:
		return len(s.book.endpoints)
	}
	return max(len(s.book.learned), 1)
}

// roundOf returns the time from one turn of the address to the next.
func (s *searchPlan) roundOf(a *address) time.Duration {
	return time.Duration(s.peersOf(a)) * step
}

func (s *searchPlan) isWanted(a *address, now time.Duration) bool {
	hasOneNode := a.isOwn || s.book.isLeaders(nil, a.node)
	for _, l := range *s.links {
		if l.hello == nil && l.address == a && (l.isAwaited || l.isShort) {
			return false
		}
		if l.hello != nil && l.node == a.node && now < l.overdueAt && hasOneNode {
			return false
		}
	}
	isLeaders := a == s.book.leader || (a.mayHaveSpare() && s.book.isLeaders(nil, s.book.nodeAt(a)))
	return isLeaders || !s.hasMajority(now)
}

func (s *searchPlan) onLeaderNamed(leader *address, node uint64, roundTrip, now time.Duration) {
	s.book.leader, s.book.leaderNode = leader, node
	isStuck := func(l *link) bool {
		return l.address == leader && l.state == stateDialing && now >= l.since+step+roundTrip
	}
	if !leader.isTried {
		for _, a := range s.book.all() {
			if !a.isTried {
				a.dialAt = max(a.dialAt, now+step)
			}
		}
		leader.dialAt = now
	} else if some(*s.links, isStuck) {
		leader.dialAt = now // The network may just have returned, and a new dial is quicker than TCP's retransmission.
	}
}

// onKept lets the address rest. Behind a balancer, the next dial may reach another node, but each
// costs a handshake.
func (s *searchPlan) onKept(l *link, now time.Duration) {
	if !l.isReused && !l.address.isOwn {
		l.address.dialAt = now + clamp((now-s.beganAt)/2, step, restMax)
	}
}

// onFailure gives the next turn to an untried address, because a near node that fails at once must
// not hide a distant one.
func (s *searchPlan) onFailure(failed *address, now time.Duration) {
	s.backOff(failed, now)
	failed.dialAt = s.retryAt
	if s.probe.clusterID == 0 { // The probe compares only the endpoints that answer together.
		for _, a := range s.book.endpoints {
			if !some(*s.links, func(l *link) bool { return l.address == a }) {
				a.dialAt = s.retryAt
			}
		}
	}
	var following *address
	for _, a := range s.book.all() {
		if !a.isTried && (following == nil || a.dialAt < following.dialAt) {
			following = a
		}
	}
	if following != nil {
		following.dialAt = min(following.dialAt, s.retryAt)
		if following.isEndpoint && following != failed {
			failed.dialAt += step
		}
	}
}

func (s *searchPlan) backOff(a *address, now time.Duration) {
	s.backoff = clamp(2*s.backoff, backoffMin, backoffMax)
	s.retryAt = now + jitter(s.random, min(s.backoff, s.roundOf(a)))
}

func (s *searchPlan) onServed() { s.backoff, s.retryAt = 0, -never }

// hasMajority reports whether so many members are present that one of them hears of any leader.
// The list may be outdated, so it is trusted only for a while.
func (s *searchPlan) hasMajority(now time.Duration) bool {
	present := filter(s.book.members, func(node uint64) bool {
		return some(*s.links, func(l *link) bool { return l.node == node && now < l.overdueAt })
	})
	twice := 2 * len(present)
	return now < s.beganAt+majorityTrust && twice > len(s.book.members) && twice > len(s.book.endpoints) && twice > 3
}
