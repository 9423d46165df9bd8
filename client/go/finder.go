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
	stagger    = 100 * time.Millisecond // between the first dials of a search
	probeGrace = 300 * time.Millisecond // for the other endpoints, after the first hello of a client
	hintsMax   = 8
)

// A finder finds the leader, and keeps the client within one cluster. Client.mu guards it.
type finder struct {
	dialer    *dialer
	clusterID uint64
	hints     []string // addresses that nodes have named as the leader's, newest first
	backoff   time.Duration
	random    *rand.Rand
	errors    map[string]string // by address, since a leader last served a request
	hasWarned bool
	search    *search // nil unless one is in progress
}

// A search dials nodes until it reaches the leader. Dials overlap, so a frozen node does not delay
// it.
//
// A client's first search begins with a probe: it dials all endpoints at once and compares their
// cluster ids, because two clusters would grant the same lock twice. Later hellos carry that id.
type search struct {
	ctx       context.Context
	stop      context.CancelFunc
	results   chan dialResult
	due       map[string]time.Time // the next dial of each address that is idle
	isTried   map[string]bool
	permanent map[string]bool // addresses whose last error a retry cannot fix
	probed    []*link
	started   time.Time
	probeEnd  time.Time // valid if probed is not empty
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
	f.backoff = clamp(f.backoff*13/10, 20*time.Millisecond, clamp(f.dialer.config.TTL/10, 0, 500*time.Millisecond))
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
func (f *finder) start() *search {
	s := &search{results: make(chan dialResult), due: map[string]time.Time{}, isTried: map[string]bool{},
		permanent: map[string]bool{}, started: time.Now()}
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
		delete(s.due, address)
		s.isTried[address] = true
		go func(address string, clusterID uint64) {
			result := f.dialer.dial(s.ctx, address, clusterID)
			select {
			case s.results <- result:
			case <-s.ctx.Done():
				result.close()
			}
		}(address, f.clusterID)
	}
	return wait
}

func (r dialResult) close() {
	if r.link != nil {
		r.link.socket.Close()
	}
}

// step handles the result of a dial, if r has one. It returns the leader's link or an error when
// the search is over.
func (f *finder) step(s *search, r dialResult) (*link, error) {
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
	if len(s.probed) > 0 && (len(s.probed)+len(s.due) == endpoints || !time.Now().Before(s.probeEnd)) {
		return f.endProbe(s)
	}
	return nil, nil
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
	case l.isLeader:
		return l
	case l.leader == "":
		r.err = errors.New("the node knows no leader")
	default:
		r.err = fmt.Errorf("redirects to the leader at %s", l.leader)
		f.follow(l.leader)
		if !s.isTried[l.leader] {
			s.due[l.leader] = time.Now()
		}
	}
	r.close()
	if errors.Is(r.err, errOtherCluster) && !f.hasWarned {
		f.hasWarned = true
		f.dialer.config.warn("skipping %s: %v; check the endpoints and the nodes' --client-advertise", r.address, r.err)
	}
	if !contains(f.hints, r.address) && !contains(f.dialer.config.Endpoints, r.address) {
		delete(s.isTried, r.address) // Newer hints have replaced it.
		return nil
	}
	f.errors[r.address] = describeNetworkError(r.err)
	s.due[r.address] = time.Now().Add(f.nextPause())
	delete(s.permanent, r.address)
	if r.isPermanent {
		s.permanent[r.address] = true
	}
	return nil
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
