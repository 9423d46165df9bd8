package lockd

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strings"
	"time"
)

const (
	round                      = 250 * time.Millisecond // until the next round, if no dial fails
	dialTimeout                = 5 * time.Second
	backoffMin, backoffMax     = 20 * time.Millisecond, 500 * time.Millisecond
	movePauseMin, movePauseMax = time.Second, 30 * time.Second // between dials to the leader while relayed
	probeGrace                 = 200 * time.Millisecond        // for the other endpoints, after the first hello
	pollTimeout                = 1500 * time.Millisecond
	restMax                    = 10 * time.Second // for which kept links replace dials that might reach other nodes
	followAfter                = time.Minute      // for which the endpoints must have led only to another cluster
	learnedMax                 = 16
	never                      = time.Duration(1 << 62)
)

// A finder finds a node that leads or relays, as in "Finding the cluster" in
// docs/reference/protocol.md. Client.mu guards it, and its times are those of Client.clock.
//
// The first search begins with a probe: it dials all endpoints at once and compares their cluster
// ids, because two clusters would grant the same lock twice. Later hellos carry that id.
type finder struct {
	config             *Config
	connect            func(context.Context, dial) // starts a dial, which ends in onResult unless it is cancelled
	random             *rand.Rand
	clusterID          uint64
	endpoints, learned []string          // The first address of each is dialed next.
	leader             string            // as a node has last named it
	errors             map[string]string // by address, since a leader last served a request
	turns              map[string]int    // by address; see dial.turn
	members            []string
	isDirect           bool // The last search ended at a leader's own address.
	hasWarned          bool
	followAt           time.Duration // Another cluster's reply sets it, and any reply of this one clears it.

	backoff, roundTrip, movePause, moveAt time.Duration

	// stop resets these fields.
	ctx      context.Context
	cancel   context.CancelFunc
	hint     string            // until it is dialed
	dials    map[string]string // the address in each slot that is taken
	awaited  map[string]string // those of them to which a second dial would not help
	failures map[string]error  // by address
	probed   []*link
	kept     map[uint64]*link // by node
	rests    map[string]rest  // by address

	preferred       string // the last leader that got a round before its relays
	awaitsPreferred bool

	startedAt, roundAt, probeEndsAt, onlyHintsUntil time.Duration
}

// A rest suspends the dials to an address, while the node that has answered there has a kept link.
type rest struct {
	node  uint64
	until time.Duration
}

func newFinder(config *Config, connect func(context.Context, dial)) finder {
	f := finder{config: config, connect: connect, random: rand.New(rand.NewSource(time.Now().UnixNano())),
		backoff: backoffMin, movePause: movePauseMin, followAt: never,
		errors: map[string]string{}, turns: map[string]int{}, cancel: func() {}}
	for _, i := range f.random.Perm(len(config.Endpoints)) { // Clients spread over the endpoints and their IP addresses.
		f.endpoints = append(f.endpoints, config.Endpoints[i])
		f.turns[config.Endpoints[i]] = f.random.Intn(1 << 16)
	}
	f.stop()
	return f
}

func (f *finder) isSearching() bool { return f.startedAt != never }

// mayFollow reports whether the error of a search shows a new cluster. An older search must fail,
// because its requests may have begun in the old cluster.
func (f *finder) mayFollow(err error) bool {
	return errors.Is(err, errOtherCluster) && f.startedAt >= f.followAt
}

func (f *finder) forgetCluster() {
	f.config.warn("following a new cluster: the endpoints have not led to cluster %d for a minute", f.clusterID)
	f.stop()
	*f = newFinder(f.config, f.connect)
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

// search starts the dials that are due. It returns an error if waiting cannot help, and a link if
// the probe has found one.
func (f *finder) search(now time.Duration) (*link, error) {
	f.startedAt = clamp(now, 0, f.startedAt)
	if len(f.probed) > 0 {
		return f.probe(now)
	}
	err := f.checkFailures(now)
	if err == nil && (f.roundAt == never || now >= f.roundAt) {
		f.startRound(now)
	}
	return nil, err
}

// moveToLeader dials the leader now and then while a follower relays.
func (f *finder) moveToLeader(now time.Duration) {
	if now >= f.moveAt {
		f.movePause = clamp(2*f.movePause, 0, movePauseMax)
		f.moveAt = now + f.jitter(f.movePause)
		f.dial(f.leader, "learned", now)
	}
}

func (f *finder) stop() {
	f.cancel()
	for _, l := range f.probed {
		l.socket.Close()
	}
	for node := range f.kept {
		f.closeKept(node)
	}
	f.kept, f.rests = map[uint64]*link{}, map[string]rest{}
	f.preferred, f.awaitsPreferred, f.onlyHintsUntil = "", false, 0
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.hint, f.probed = "", nil
	f.dials, f.awaited, f.failures = map[string]string{}, map[string]string{}, map[string]error{}
	f.startedAt, f.roundAt, f.probeEndsAt = never, never, never
}

// backOff plans the next round after a failure.
func (f *finder) backOff(now time.Duration) {
	if isFirstHint := f.hint != "" && f.backoff == backoffMin; !isFirstHint {
		now += f.jitter(f.backoff)
	}
	f.roundAt, f.backoff = clamp(now, 0, f.roundAt), clamp(2*f.backoff, 0, backoffMax)
}

// onProgress records that a leader has served a request.
func (f *finder) onProgress() {
	if f.backoff, f.followAt = backoffMin, never; len(f.errors) > 0 {
		f.errors = map[string]string{}
	}
}

// onLost handles the end or the silence of a link that was found. hint may be empty.
func (f *finder) onLost(l *link, reason, hint string, now time.Duration) {
	if !f.isSearching() {
		f.stop() // ends a move
	}
	f.errors[l.address], f.roundTrip = reason, l.roundTrip
	f.follow(hint)
	f.backOff(now)
}

// takeBack follows onLost if the node has lost its leader. A node that names one and still cannot
// attach the session is not kept, because it would win every further search.
func (f *finder) takeBack(l *link, now time.Duration) {
	if l.hello.Features&featurePoll != 0 && (l.isAccepted || f.hint == "") {
		f.startedAt, f.onlyHintsUntil = clamp(now, 0, f.startedAt), clamp(now+round, f.onlyHintsUntil, never)
		f.keep(l, now)
	}
}

// onHandshake reports whether to await a dial whose node has begun to answer. Behind a balancer, a
// holder must get past a node that freezes in the middle of a handshake.
func (f *finder) onHandshake(d dial, hasHolds bool) bool {
	if f.dials[d.slot] != d.address || (hasHolds && !f.isOwn(d.address)) {
		return false
	}
	f.awaited[d.slot] = d.address
	return true
}

// onResult returns the link of a dial if the client should use it.
func (f *finder) onResult(d dial, l *link, err error, now time.Duration) *link {
	if d.kept == nil {
		delete(f.dials, d.slot)
		delete(f.awaited, d.slot)
	} else if node := d.kept.hello.NodeId; f.kept[node] != d.kept { // A newer link has replaced it.
		return nil
	} else if err != nil {
		f.closeKept(node)
	} else {
		delete(f.kept, node)
	}
	switch {
	case os.IsTimeout(err):
		if f.failures[d.address] == nil { // An earlier error explains more.
			f.errors[d.address], f.failures[d.address] = "no response", err
		}
		f.roundAt = now
	case err != nil:
		f.onFailure(d.address, err, now)
	case f.clusterID == 0:
		f.probed = append(f.probed, l)
		f.probeEndsAt = clamp(now+clamp(3*l.roundTrip, probeGrace, never), 0, f.probeEndsAt)
	default:
		return f.evaluate(l, now)
	}
	return nil
}

func (f *finder) onFailure(address string, err error, now time.Duration) {
	if errors.Is(err, errOtherCluster) && !f.hasWarned {
		f.hasWarned = true
		f.config.warn("skipping %s: %v; check the endpoints and the nodes' --client-advertise", address, err)
	}
	if errors.Is(err, errOtherCluster) && f.isSearching() && contains(f.endpoints, address) {
		f.followAt = clamp(now+followAfter, 0, f.followAt)
	}
	f.errors[address], f.failures[address] = describeNetworkError(err), err
	f.backOff(now)
}

func (f *finder) jitter(d time.Duration) time.Duration {
	return d/2 + time.Duration(f.random.Int63n(int64(d/2)))
}

func (f *finder) learn(address string) {
	if !contains(f.endpoints, address) {
		f.learned = appendNew(f.learned, address)
	}
	if len(f.learned) > learnedMax {
		f.learned = f.learned[1:]
	}
}

func (f *finder) follow(leader string) {
	f.hint = leader
	f.learn(leader)
	if leader != "" && leader != f.leader {
		f.leader, f.movePause = leader, movePauseMin
	}
}

func (f *finder) startRound(now time.Duration) {
	isFirst := len(f.dials) == 0 && len(f.failures) == 0 && len(f.kept) == 0
	f.roundAt = now + round
	if f.clusterID == 0 {
		for _, address := range f.endpoints {
			f.dial(address, "endpoint", now)
		}
		return
	}
	f.awaitsPreferred = false
	for _, l := range f.kept {
		f.poll(l)
	}
	if isFirst && f.hint != "" { // A near relay that does not work must not hide a distant leader.
		f.roundAt += f.backoff
	} else {
		f.endpoints = f.dialNext(f.endpoints, "endpoint", now)
	}
	if f.hint != "" {
		if f.isResting(f.hint, now) || f.dial(f.hint, "learned", now) {
			f.hint = ""
		}
	} else if !isFirst {
		f.learned = f.dialNext(f.learned, "learned", now)
	}
}

// dialNext dials the first address that is not resting, and returns the list for the next round.
func (f *finder) dialNext(addresses []string, shortSlot string, now time.Duration) []string {
	for i, address := range addresses {
		if now >= f.onlyHintsUntil && !f.isResting(address, now) && f.dial(address, shortSlot, now) {
			return append(addresses[i+1:], addresses[:i+1]...)
		}
	}
	return addresses
}

// dial takes one of the two long slots, or else the short one. It returns false if none is free.
func (f *finder) dial(address, shortSlot string, now time.Duration) bool {
	if hasAddress(f.awaited, address) {
		return true
	}
	for _, slot := range []string{"first", "second", shortSlot} {
		limit := dialTimeout
		if slot == shortSlot {
			limit = clamp((now-f.startedAt)/4, round, dialTimeout)
		}
		if f.clusterID == 0 { // During the probe, each endpoint has its own slots.
			slot += " " + address
		}
		if f.dials[slot] == "" {
			f.dials[slot] = address
			f.turns[address]++
			f.connect(f.ctx, dial{address: address, clusterID: f.clusterID, turn: f.turns[address], slot: slot, limit: limit + 3*f.roundTrip})
			return true
		}
	}
	return false
}

// keep makes the link the only one to its node. The next round polls it.
func (f *finder) keep(l *link, now time.Duration) {
	node, until := l.hello.NodeId, never
	f.closeKept(node)
	if !f.isOwn(l.address) {
		until = now + clamp((now-f.startedAt)/2, round, restMax)
	}
	f.kept[node], f.rests[l.address] = l, rest{node, until}
	if twice := 2 * len(f.kept); len(f.members) > 0 && twice > 3 && twice > len(f.members) && twice > len(f.endpoints) {
		f.onlyHintsUntil = now + restMax // One node of a majority hears of any leader.
	}
}

// isOwn reports whether the address is that of one member. Any other may be a balancer's, and lead to
// another node next time.
func (f *finder) isOwn(address string) bool {
	owners := 0
	for _, member := range f.members {
		if member == address {
			owners++
		}
	}
	return owners == 1
}

func hasAddress(slots map[string]string, address string) bool {
	for _, each := range slots {
		if each == address {
			return true
		}
	}
	return false
}

func (f *finder) closeKept(node uint64) {
	if l := f.kept[node]; l != nil {
		l.socket.Close()
		delete(f.kept, node)
		f.onlyHintsUntil = 0
	}
}

func (f *finder) isResting(address string, now time.Duration) bool {
	return (now < f.rests[address].until && f.kept[f.rests[address].node] != nil) || hasAddress(f.awaited, address)
}

func (f *finder) poll(l *link) {
	if !l.isPolled {
		l.isPolled = true
		f.connect(f.ctx, dial{address: l.address, limit: pollTimeout + l.roundTrip, kept: l})
	}
}

// tryLeaderFirst reports whether the relay must wait for the next round. Using it would cost one
// more handshake.
func (f *finder) tryLeaderFirst(relay *link, now time.Duration) bool {
	if f.isDirect && relay.leader != f.preferred && relay.leader != relay.address {
		isOpen := f.kept[relay.hello.Leader.NodeId] != nil || hasAddress(f.dials, relay.leader)
		f.preferred, f.awaitsPreferred = relay.leader, isOpen || f.dial(relay.leader, "learned", now)
		f.roundAt = now + round + f.backoff + 3*f.roundTrip
	}
	return f.awaitsPreferred
}

func (f *finder) checkFailures(now time.Duration) error {
	isMisconfigured, isReplaced, others := f.clusterID == 0, true, 0
	for _, address := range f.endpoints {
		isMisconfigured = isMisconfigured && errors.As(f.failures[address], new(permanentError))
		isOther := errors.Is(f.failures[address], errOtherCluster)
		isReplaced = isReplaced && (isOther || (f.failures[address] != nil && now >= f.followAt))
		if isOther {
			others++
		}
	}
	for _, address := range f.learned {
		isReplaced = isReplaced && f.failures[address] != nil
	}
	if isMisconfigured {
		return fail(ErrUnavailable, "cannot connect with these settings: %s", f.describeErrors())
	} else if isReplaced && 2*others >= len(f.endpoints) {
		return fail(ErrUnavailable, "all endpoints now belong to another cluster, as after a restore; "+
			"the client follows it after a minute, once its locks have ended: %s", f.describeErrors()).because(errOtherCluster)
	}
	return nil
}

func (f *finder) probe(now time.Duration) (found *link, err error) {
	probed, first, isHeard := f.probed, f.probed[0], map[string]bool{}
	for _, l := range probed {
		if isHeard[l.address] = true; l.hello.ClusterId != first.hello.ClusterId {
			return nil, fail(ErrInvalid, "%s belongs to cluster %d and %s to cluster %d, and each would grant the same lock; "+
				"give endpoints of one cluster only", first.address, first.hello.ClusterId, l.address, l.hello.ClusterId)
		}
	}
	for _, address := range f.dials {
		if !isHeard[address] && now < f.probeEndsAt {
			f.roundAt = f.probeEndsAt
			return nil, nil
		}
	}
	f.clusterID = first.hello.ClusterId
	sort.SliceStable(probed, func(i, j int) bool { return probed[i].isLeader() && !probed[j].isLeader() })
	for len(f.probed) > 0 { // If a link is found, stop closes the rest.
		f.probed, first = f.probed[1:], f.probed[0]
		found = f.evaluate(first, now)
	}
	return found, nil
}

// evaluate returns the link if the client should use it, and otherwise keeps or closes it.
func (f *finder) evaluate(l *link, now time.Duration) *link {
	err := errors.New("the node knows no leader")
	if l.leader != "" {
		err = fmt.Errorf("redirects to the leader at %s", l.leader)
	}
	if l.hello.ClusterId == f.clusterID {
		f.followAt = never
	}
	mayKeep := f.isSearching() && !l.isLeader() && l.hello.Features&featurePoll != 0
	if l.hello.ClusterId != f.clusterID { // The dial began before the cluster id was known.
		err = fmt.Errorf("%w (%d instead of %d)", errOtherCluster, l.hello.ClusterId, f.clusterID)
	} else if f.follow(l.leader); mayKeep && (l.leader == "" || f.tryLeaderFirst(l, now)) {
		f.errors[l.address], f.failures[l.address], f.hint = err.Error(), err, ""
		if l.wasKept { // The reply to a poll prolongs no rest.
			f.kept[l.hello.NodeId] = l
		} else {
			f.keep(l, now)
		}
		if l.hello.Leader.GetNodeId() == 0 {
			f.poll(l)
		}
		return nil
	} else if l.isLeader() || (f.isSearching() && l.leader != "" && l.hello.Features&featureRelay != 0) {
		if l.leader == f.preferred && hasAddress(f.dials, l.leader) {
			f.movePause = movePauseMax // The leader is slow, and an early move would add to its load.
		}
		f.moveAt = now + f.jitter(f.movePause)
		f.isDirect = l.isLeader() && addressOf(l.hello.Leader) == l.address
		f.stop()
		return l
	}
	l.socket.Close()
	f.onFailure(l.address, err, now)
	return nil
}
