package lockd

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"sort"
	"strings"
	"time"
)

const (
	stagger     = 100 * time.Millisecond // between the first dials of a search
	probeGrace  = 200 * time.Millisecond // for the other endpoints, after the first hello of a client
	headStart   = 250 * time.Millisecond // for the direct path, before a follower is asked to relay
	redialAfter = time.Second            // Behind a load balancer, a second dial may reach a live node.
	hintsMax    = 8
)

// A finder finds the leader, and keeps the client within one cluster. Client.mu guards it.
type finder struct {
	dialer     *dialer
	clusterID  uint64
	hints      []string // addresses that nodes have named as the leader's, newest first
	backoff    time.Duration
	random     *rand.Rand
	errors     map[string]string // by address, since a leader last served a request
	relayDelay time.Duration     // added to headStart; it grows while relays serve nothing
	hasWarned  bool
	search     *search // nil unless one is in progress
}

// A search dials nodes until it reaches the leader. Dials overlap, so a frozen node does not delay
// it. If followers name a leader that the search does not reach, it settles for one that relays.
//
// A client's first search begins with a probe: it dials all endpoints at once and compares their
// cluster ids, because two clusters would grant the same lock twice. Later hellos carry that id.
type search struct {
	ctx       context.Context
	stop      context.CancelFunc
	results   chan dialResult
	due       map[string]time.Time // the next dial of each address
	isTried   map[string]bool
	permanent map[string]bool // addresses whose last error a retry cannot fix
	foreign   map[string]bool // addresses whose last reply came from another cluster
	answered  map[string]bool // addresses that have had a result since their last dial
	probed    []*link
	started   time.Time
	probeEnd  time.Time // valid if probed is not empty
	leaderID  uint64    // as a follower has last named it, or 0
	relayAt   time.Time // the end of that leader's head start

	// If the client has a working link, the search dials each address once, to find a better one.
	working *link
}

// follow makes an address the first one to dial.
func (f *finder) follow(address string) {
	f.hints = appendNew(appendNew(nil, address), f.hints...)
	if len(f.hints) > hintsMax {
		delete(f.errors, f.hints[hintsMax])
		f.hints = f.hints[:hintsMax]
	}
}

func (f *finder) nextPause() time.Duration {
	f.backoff = clamp(f.backoff*13/10, 20*time.Millisecond, clamp(f.dialer.config.outageMax()/10, 20*time.Millisecond, 500*time.Millisecond))
	return f.backoff/2 + time.Duration(f.random.Int63n(int64(f.backoff/2)))
}

func (f *finder) describeErrors() string {
	var lines []string
	for address, text := range f.errors {
		lines = append(lines, address+": "+text)
	}
	if len(lines) == 0 {
		return "no node has responded"
	}
	sort.Strings(lines)
	return strings.Join(lines, "; ")
}

// start begins a search. The nodes that have failed since the last served request come last.
func (f *finder) start(working *link) *search {
	s := &search{results: make(chan dialResult), due: map[string]time.Time{}, isTried: map[string]bool{},
		permanent: map[string]bool{}, foreign: map[string]bool{}, answered: map[string]bool{},
		started: time.Now(), working: working}
	s.ctx, s.stop = context.WithCancel(context.Background())
	addresses := appendNew(appendNew(nil, f.hints...), f.dialer.config.Endpoints...)
	sort.SliceStable(addresses, func(i, j int) bool { return f.errors[addresses[i]] == "" && f.errors[addresses[j]] != "" })
	at := s.started
	if f.backoff > 0 { // The last connection has served nothing.
		at = at.Add(f.nextPause())
	}
	f.nextPause()
	for _, address := range addresses {
		s.due[address] = at
		if f.clusterID != 0 {
			at = at.Add(stagger)
		}
	}
	f.search = s
	return s
}

func (f *finder) stop() {
	if s := f.search; s != nil {
		s.stop()
		for _, l := range s.probed {
			l.socket.Close()
		}
		f.search = nil
	}
}

// dialDue starts the dials that are due, and returns the time until the search needs another step.
func (f *finder) dialDue(s *search) time.Duration {
	wait := time.Second
	if len(s.probed) > 0 {
		return time.Until(s.probeEnd)
	}
	for address, at := range s.due {
		if left := time.Until(at); left > 0 {
			wait = clamp(left, 0, wait)
			continue
		}
		s.schedule(address, redialAfter)
		s.isTried[address] = true
		delete(s.answered, address)
		go func(to target) {
			result := f.dialer.dial(s.ctx, to)
			select {
			case s.results <- result:
			case <-s.ctx.Done():
				result.close()
			}
		}(target{address, f.clusterID, s.wantsRelay()})
	}
	return wait
}

// schedule plans another dial of an address.
func (s *search) schedule(address string, after time.Duration) {
	if s.working == nil {
		s.due[address] = time.Now().Add(after)
	} else {
		delete(s.due, address)
	}
}

func (s *search) wantsRelay() bool {
	return s.working == nil && s.leaderID != 0 && time.Now().After(s.relayAt)
}

func (r dialResult) close() {
	if r.link != nil {
		r.link.socket.Close()
	}
}

// step handles the result of a dial, if r has one. It returns the leader's link or an error when
// the search is over.
func (f *finder) step(s *search, r dialResult) (*link, error) {
	if r.address != "" {
		s.answered[r.address] = true
	}
	if r.link != nil && f.clusterID == 0 {
		if len(s.probed) == 0 {
			s.probeEnd = time.Now().Add(clamp(3*r.link.roundTrip, probeGrace, dialTimeout))
		}
		s.probed = append(s.probed, r.link)
	} else if r.address != "" {
		if leader := f.evaluate(s, r); leader != nil {
			return leader, nil
		}
	}
	endpoints := len(f.dialer.config.Endpoints)
	if f.clusterID == 0 && len(s.permanent) == endpoints {
		return nil, fail(ErrUnavailable, "cannot connect with these settings: %s", f.describeErrors())
	}
	if s.working == nil && f.isClusterReplaced(s) {
		return nil, fail(ErrUnavailable, "all endpoints now belong to another cluster, as after a restore; "+
			"create a new client to use it: %s", f.describeErrors())
	}
	if len(s.probed) > 0 && (len(s.answered) == endpoints || !time.Now().Before(s.probeEnd)) {
		return f.endProbe(s)
	}
	return nil, nil
}

func (f *finder) isClusterReplaced(s *search) bool {
	for _, address := range f.dialer.config.Endpoints {
		if !s.foreign[address] {
			return false
		}
	}
	for _, address := range f.hints {
		if f.errors[address] == "" {
			return false
		}
	}
	return true
}

func (f *finder) endProbe(s *search) (leader *link, err error) {
	first := s.probed[0]
	for _, l := range s.probed {
		if l.clusterID != first.clusterID {
			return nil, fail(ErrInvalid, "%s belongs to cluster %d and %s to cluster %d, and each would grant "+
				"the same lock; give endpoints of one cluster only", first.address, first.clusterID, l.address, l.clusterID)
		}
	}
	f.clusterID = first.clusterID
	for _, l := range s.probed {
		if leader != nil {
			l.socket.Close()
		} else {
			leader = f.evaluate(s, dialResult{address: l.address, link: l})
		}
	}
	s.probed = nil
	return leader, nil
}

// evaluate returns the link if it leads to the leader. Otherwise it schedules the next dials.
func (f *finder) evaluate(s *search, r dialResult) *link {
	switch l := r.link; {
	case l == nil:
	case l.clusterID != f.clusterID:
		r.err = fmt.Errorf("%w (%d instead of %d)", errOtherCluster, l.clusterID, f.clusterID)
	case l.isLeader && s.working != nil && s.working.isLeader && s.working.leaderID == l.leaderID:
		r.err = errors.New("the leader is slow")
	case l.isLeader:
		return l
	case l.leaderID == 0:
		r.err = errors.New("the node knows no leader")
	case l.canRelay && l.leaderID == s.leaderID && s.wantsRelay():
		f.relayDelay = clamp(2*f.relayDelay, headStart, 2*time.Second)
		return l
	default:
		r.err = fmt.Errorf("redirects to the leader at %s", l.leader)
		f.onRedirect(s, l)
	}
	r.close()
	s.foreign[r.address] = errors.Is(r.err, errOtherCluster)
	if s.foreign[r.address] && !f.hasWarned {
		f.hasWarned = true
		f.dialer.config.warn("skipping %s: %v; check the endpoints and the nodes' --client-advertise", r.address, r.err)
	}
	if !contains(f.hints, r.address) && !contains(f.dialer.config.Endpoints, r.address) {
		delete(s.isTried, r.address) // Newer hints have replaced it.
		delete(s.due, r.address)
		return nil
	}
	f.errors[r.address] = describeNetworkError(r.err)
	s.schedule(r.address, f.nextPause())
	delete(s.permanent, r.address)
	if r.isPermanent {
		s.permanent[r.address] = true
	}
	return nil
}

func (f *finder) onRedirect(s *search, from *link) {
	if from.leaderID != s.leaderID {
		if s.leaderID != 0 {
			f.relayDelay = 0
		}
		s.leaderID, s.relayAt = from.leaderID, time.Now().Add(headStart+f.relayDelay+3*from.roundTrip)
	}
	f.follow(from.leader)
	if from.leader != "" && !s.isTried[from.leader] {
		s.due[from.leader] = time.Now()
	}
}

// runSearch is the goroutine of a search.
func (c *Client) runSearch(s *search) {
	var result dialResult
	for {
		c.mu.Lock()
		if c.finder.search != s {
			c.mu.Unlock()
			result.close()
			return
		}
		if leader, err := c.finder.step(s, result); leader != nil || err != nil {
			c.onSearchEnd(leader, err)
			c.mu.Unlock()
			return
		}
		timer := time.NewTimer(c.finder.dialDue(s))
		c.mu.Unlock()
		result = dialResult{}
		select {
		case result = <-s.results:
		case <-timer.C:
		case <-s.ctx.Done():
		}
		timer.Stop()
	}
}
