package lockd

import (
	"errors"
	"fmt"
	"math/rand"
	"regexp"
	"sort"
	"time"

	"lockd/internal/pb"
)

var unsupportedVersion = regexp.MustCompile(`^0\.[0-7]\.`)

type poolMode int

const (
	modeStopped   poolMode = iota
	modeSearching          // searchPlan decides what to dial.
	modeSettled            // sparePlan decides.
)

// poolOutputs does the I/O of a pool. Its methods neither block nor call the pool.
type poolOutputs interface {
	startDial(l *link)
	sendPoll(l *link)
	closeLink(l *link) // The pool hears no more of this link.
	warn(format string, args ...any)
}

// A connectionPool has the connections of a client, apart from the one in use ("Finding the cluster"
// in docs/reference/protocol.md). It has no clock, I/O or goroutine. Client.mu guards it.
//
// Inputs only record what has happened. step takes, polls, dials and closes links, and is due at dueAt.
type connectionPool struct {
	mode  poolMode
	dueAt time.Duration
	links []*link
	book  addressBook
	probe clusterProbe

	searchPlan     searchPlan
	sparePlan      sparePlan
	choice         connectionChoice
	outputs        poolOutputs
	sparePatience  time.Duration
	memberPatience time.Duration
	used           *link // the one that was found last, or nil
	roundTrip      time.Duration

	hasWarnedOfVersion bool
}

func newConnectionPool(config *Config, random *rand.Rand, outputs poolOutputs) *connectionPool {
	window := config.outageMax()
	p := &connectionPool{dueAt: never, outputs: outputs, sparePatience: min(window/10, overdue)}
	p.book.errors = map[string]string{}
	for _, endpoint := range config.Endpoints { // A crowd spreads over the IP addresses of a host.
		p.book.endpoints = append(p.book.endpoints, &address{endpoint: endpoint, isEndpoint: true, turn: random.Intn(1 << 16)})
	}
	p.probe = clusterProbe{book: &p.book, outputs: outputs, followAt: never}
	p.searchPlan = searchPlan{book: &p.book, probe: &p.probe, links: &p.links, random: random, retryAt: -never}
	p.sparePlan = sparePlan{book: &p.book, links: &p.links, random: random, isSupported: true}
	p.choice.patience = min(p.sparePatience, relayWaitMax)
	p.memberPatience = clamp(window/5*2, step, memberPatienceMax)
	return p
}

// step returns a link that the client should use from now on, or an error if waiting cannot help.
func (p *connectionPool) step(now time.Duration) (found *link, err error) {
	for _, l := range p.links {
		if now >= l.dueAt && l.state != stateSpare {
			p.timeOut(l, now)
		}
	}
	if p.isSearching() {
		if err := p.probe.checkFailures(now); err != nil {
			return nil, err
		}
	}
	answered := filter(p.links, func(l *link) bool { return l.state == stateAnswered })
	if len(answered) > 0 && p.probe.clusterID == 0 {
		p.dueAt, err = p.probe.compare(answered, p.links, now)
		if p.probe.clusterID == 0 {
			return nil, err
		}
	}
	sort.SliceStable(answered, func(i, j int) bool { return !answered[i].isRelay() && answered[j].isRelay() })
	for _, l := range answered {
		isOpen := contains(p.links, l) // An earlier link to its node may have replaced it.
		if isOpen && p.evaluate(l, found == nil, now) {
			found = l
		}
	}
	if p.mode == modeSettled {
		for _, l := range p.sparePlan.surplus() {
			p.close(l)
		}
	}
	p.sendPolls(now)
	p.dueAt = p.startDials(now)
	for _, l := range p.links {
		p.dueAt = min(p.dueAt, l.dueAt)
		if now < l.overdueAt {
			p.dueAt = min(p.dueAt, l.overdueAt)
		}
	}
	return found, nil
}

// Modes

func (p *connectionPool) isSearching() bool { return p.mode == modeSearching }

// search begins a search, or continues it. If hint is nil, a relay's leader comes first.
func (p *connectionPool) search(hint *pb.LeaderHint, now time.Duration) {
	p.dueAt = now
	leader := p.book.learn(hint, now)
	if p.isSearching() {
		p.choice.silentLeader = 0
		if leader != nil {
			p.searchPlan.onLeaderNamed(leader, hint.NodeId, p.roundTrip, now)
		}
		return
	}
	if hint != nil {
		p.book.leader, p.book.leaderNode = leader, hint.NodeId
	}
	isFirst := p.searchPlan.backoff == 0 || p.mode == modeStopped
	p.choice.onSearch(0)
	if p.mode == modeSettled {
		if p.used.isAccepted && !p.used.isRelay() {
			p.choice.onSearch(p.used.hello.Leader.GetNodeId())
		}
		p.roundTrip = p.used.roundTrip
		p.searchPlan.backOff(p.used.address, now)
	}
	p.mode = modeSearching
	pollAt := p.searchPlan.begin(p.used, isFirst, p.sparePatience, now)
	for _, l := range p.links {
		if l.state == stateSpare {
			l.dueAt, l.isUnheard = pollAt, true
		}
	}
}

// searchBeside begins a search while the link in use stays open, because it may still answer.
func (p *connectionPool) searchBeside(now time.Duration) {
	p.search(nil, now)
	if p.used.isAccepted {
		p.choice.onSearch(p.used.hello.Leader.GetNodeId())
	}
}

// takeBack keeps the connection of a node that has lost its leader, and returns its new link, which
// has no history. Call search next.
func (p *connectionPool) takeBack(used *link, now time.Duration) *link {
	l := used.renewed(now)
	if !used.isAccepted { // A node that names a leader and still cannot attach would win every further search.
		l.relayAt = now + step + p.searchPlan.backoff
	}
	p.links = append(p.links, l)
	return l
}

// settle ends the search, because the client uses this link.
func (p *connectionPool) settle(used *link, now time.Duration) {
	p.mode, p.dueAt, p.used = modeSettled, now, used
	p.book.leader, p.book.leaderNode = nil, used.hello.Leader.GetNodeId()
	if used.isRelay() {
		p.book.leader = p.book.learn(used.hello.Leader, now)
	}
	for _, l := range p.links { // The handshakes of a crowd would take the CPU that its first renewals need.
		if l.hello == nil && p.book.isBalancer(l.address) {
			p.close(l)
		}
	}
	p.sparePlan.begin(used, now)
}

func (p *connectionPool) stop() {
	for _, l := range p.links {
		p.close(l)
	}
	p.mode, p.dueAt, p.book.leader = modeStopped, never, nil
}

// giveUp follows an error of step. The next search starts after a backoff.
func (p *connectionPool) giveUp(now time.Duration) {
	p.stop()
	p.searchPlan.backOff(p.book.endpoints[0], now)
}

// mayFollow reports whether the error of step shows a new cluster. An older search must fail,
// because its requests may have begun in the old cluster.
func (p *connectionPool) mayFollow(err error) bool {
	return errors.Is(err, errOtherCluster) && p.searchPlan.beganAt >= p.probe.followAt
}

func (p *connectionPool) forgetCluster(now time.Duration) {
	p.stop()
	p.probe.forgetCluster()
	p.book.setMembers(nil, now)
	p.onServed()
}

// The link in use

// onServed records that a leader has served a request.
func (p *connectionPool) onServed() {
	p.searchPlan.onServed()
	p.probe.followAt = never
	if len(p.book.errors) > 0 {
		p.book.errors = map[string]string{}
	}
}

// onMembers also notes the leader, which may have changed between the hello and the attach.
func (p *connectionPool) onMembers(status *pb.StatusReply, now time.Duration) {
	p.dueAt = now
	p.book.setMembers(status.Members, now)
	for _, member := range status.Members {
		if member.NodeId == status.LeaderId && (p.book.leader != nil || status.LeaderId != status.NodeId) {
			p.book.leader, p.book.leaderNode = p.book.learn(member, now), member.NodeId
		}
	}
	if !p.hasWarnedOfVersion && unsupportedVersion.Match(status.Version) {
		p.hasWarnedOfVersion = true
		p.outputs.warn("node %d runs lockd %s, but this client needs 0.8.0 or later; upgrade the nodes", status.NodeId, status.Version)
	}
}

// Spares

func (p *connectionPool) sparesWanted() int { return p.sparePlan.sparesWanted() }

func (p *connectionPool) setBudget(spares int) {
	if spares != p.sparePlan.budget {
		p.sparePlan.budget, p.dueAt = spares, -never
	}
}

// onNewCredentials ends the pauses after refusals, because the nodes may accept the new credentials.
func (p *connectionPool) onNewCredentials(now time.Duration) {
	p.sparePlan.endRefusals(now)
	p.dueAt = now
}

// replace dials the spare's node once more. The spare stays unless the new connection answers.
func (p *connectionPool) replace(spare *link) { spare.isOutdated, p.dueAt = true, -never }

// replaceUsed dials the address of the link in use. step returns the new link if it works.
func (p *connectionPool) replaceUsed(now time.Duration) {
	if p.mode == modeSettled {
		p.dial(p.used.address, now).isSuccessor, p.dueAt = true, now
	}
}

// Dials

// startDials returns the time of the next dial.
func (p *connectionPool) startDials(now time.Duration) time.Duration {
	dueAt, isWanted := never, p.sparePlan.isWanted
	if p.isSearching() {
		isWanted = p.searchPlan.isWanted
		if trustEndsAt := p.searchPlan.beganAt + majorityTrust; now < trustEndsAt {
			dueAt = trustEndsAt
		}
	}
	addresses := p.book.all() // The first dials may complete a majority.
	sort.SliceStable(addresses, func(i, j int) bool { return addresses[i].dialAt < addresses[j].dialAt })
	for _, a := range addresses {
		isNew := a.dialAt == never
		if isNew && p.isSearching() {
			a.dialAt = now + step
		} else if isNew {
			a.dialAt = p.sparePlan.nextDialAt(a, now)
		}
		if now >= a.dialAt && isWanted(a, now) {
			p.dial(a, now)
		}
		if isWanted(a, now) {
			dueAt = min(dueAt, a.dialAt)
		}
	}
	return dueAt
}

func (p *connectionPool) dial(a *address, now time.Duration) *link {
	l, longDialsMax := newLink(a, now), 1
	if a.isOwn || !p.isSearching() {
		l.node = p.book.nodeAt(a)
	}
	if a.isEndpoint && p.searchPlan.peersOf(a) == 1 {
		longDialsMax = 2 // Behind a balancer, the first dial may reach a frozen node, and the second a busy one.
	}
	openDials := filter(p.links, func(each *link) bool { return each.address == a && each.hello == nil })
	l.isShort = len(openDials) >= longDialsMax
	if l.isShort {
		// A new dial notices the end of a silence sooner than TCP's retransmission.
		l.dueAt = now + max(max(step, p.limit(l)/2), 2*p.roundTrip)
	} else {
		l.dueAt = now + p.limit(l) + 3*p.roundTrip
	}
	l.overdueAt = now
	if p.mayBePaused() && len(openDials) == 0 { // A dead host must not stay present.
		l.overdueAt += step
	}
	p.links = append(p.links, l)
	a.isTried, a.turn, a.dialAt = true, a.turn+1, now+p.searchPlan.roundOf(a)
	if !p.isSearching() {
		a.dialAt = p.sparePlan.nextDialAt(a, now)
	}
	p.outputs.startDial(l)
	return l
}

// limit returns the time from the dial to the hello, without the round trips.
func (p *connectionPool) limit(l *link) time.Duration {
	if l.isShort && !l.isAwaited {
		return clamp((l.since-p.searchPlan.beganAt)/4, step, shortDialMax)
	}
	return dialTimeout
}

// onConnected records that a node has accepted the TCP connection of a dial.
func (p *connectionPool) onConnected(l *link, now time.Duration) {
	l.state, p.dueAt = stateConnected, now
	// A new client has measured no round trip yet, so the connect serves as one.
	roundTrip := max(min(now-l.since, roundTripMax), p.roundTrip)
	l.dueAt = l.since + p.limit(l) + 3*roundTrip
	pause := step
	if l.address.isOwn || p.mayBePaused() { // The member is busy or frozen, unless a proxy has accepted the connection in vain.
		pause = p.memberPatience
	}
	l.address.dialAt = max(l.address.dialAt, l.since+pause+3*p.roundTrip)
	patience := overdue
	if p.mayBePaused() {
		patience = pause
	}
	l.overdueAt = l.since + patience + 3*p.roundTrip
}

// mayBePaused reports whether a spare is silent. It is dead, or its node is paused. In a pause, a
// crowd's dials take the CPU that its renewals need.
func (p *connectionPool) mayBePaused() bool {
	return some(p.links, func(l *link) bool { return l.isUnheard })
}

// onHandshake records the node's part of the TLS handshake. Behind a balancer, a holder must get
// past a node that freezes in the middle of it.
func (p *connectionPool) onHandshake(l *link, hasHolds bool, now time.Duration) {
	if l.isAwaited || l.address.isOwn || !hasHolds {
		l.isAwaited, l.dueAt = true, max(l.dueAt, now+dialTimeout)
	}
}

// Hellos

func (p *connectionPool) sendPolls(now time.Duration) {
	for _, l := range p.links {
		if l.state != stateSpare {
			continue
		}
		if l.dueAt == never && p.book.isLeaders(nil, l.node) {
			l.dueAt = now + leaderSparePoll
		}
		if now >= l.dueAt {
			patience := overdue
			if l.isUnheard { // A spare may be dead without a sign, so its first poll gets less time.
				patience = p.sparePatience
			}
			l.onPolled(patience+p.roundTrip, now)
			p.outputs.sendPoll(l)
		}
	}
}

func (p *connectionPool) onFrame(l *link, f frame, now time.Duration) {
	reason, _ := f.message.(*pb.Reason)
	hello, _ := f.message.(*pb.ServerHello)
	switch {
	case l.hello != nil && f.op != opHello && f.op != opReason: // left over from its earlier use
	case reason.GetCode() == pb.ErrorCode_ERROR_CODE_WRONG_CLUSTER:
		p.onForeign(l, string(reason.Message), now)
	case reason.GetCode() == pb.ErrorCode_ERROR_CODE_PROTOCOL:
		p.onFailure(l, string(reason.Message), failurePermanent, now)
	case reason.GetCode() == pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED:
		p.onFailure(l, string(reason.Message), failureFull, now)
	case reason != nil:
		p.onFailure(l, string(reason.Message), failureTransient, now)
	case hello.GetMagic() != magic || hello.GetVersion() != 1:
		p.onFailure(l, "this is not the client port of a lockd node", failurePermanent, now)
	case hello.FeatureLevel == 0: // Any other level proves nothing, because the node may still be applying its log.
		p.onFailure(l, "runs a version of lockd before 0.8.0, which this client does not support; upgrade the nodes first", failurePermanent, now)
	case hello.ClusterId == 0:
		p.onFailure(l, "the cluster has not formed yet, or the node is not part of it", failureTransient, now)
	case p.probe.clusterID != 0 && p.probe.clusterID != hello.ClusterId: // The dial began before the cluster id was known.
		p.onForeign(l, fmt.Sprintf("%d instead of %d", hello.ClusterId, p.probe.clusterID), now)
	default:
		l.onHello(hello, now)
		p.dueAt, p.probe.followAt = now, never
	}
}

// evaluate takes a link that has answered and returns true, or else keeps or closes it.
func (p *connectionPool) evaluate(l *link, mayTake bool, now time.Duration) bool {
	leader, relayAt := p.book.learn(l.hello.Leader, now), never
	p.choice.onHello(l, now)
	if p.isSearching() && l.isRelay() && leader != nil {
		relayAt = p.choice.relayAt(l, leader, p.links, p.roundTrip)
	}
	isUsable := now >= relayAt || (!l.isRelay() && (p.isSearching() || p.book.leader != nil))
	isSuccessor := l.isSuccessor && !p.isSearching()
	l.isSuccessor = false
	if isSuccessor {
		isUsable = l.maySucceed(p.used)
	}
	switch {
	case mayTake && isUsable:
		p.remove(l)
		p.settle(l, now)
		return true
	case p.isSearching():
		p.keepSearching(l, leader, relayAt, now)
	case isSuccessor:
		p.close(l)
	case p.sparePlan.onHello(l):
		p.keep(l, never)
	case l.isReused || l.offers(featureSpare):
		p.onFailure(l, "", failureTransient, now)
	default:
		p.onFailure(l, "", failureFull, now)
	}
	return false
}

func (p *connectionPool) keepSearching(l *link, leader *address, relayAt, now time.Duration) {
	reason := "the node knows no leader"
	if leader != nil {
		reason = "redirects to the leader at " + leader.endpoint
	}
	if l.offers(featurePoll) {
		p.book.errors[l.address.endpoint], l.address.failure = reason, failureTransient
		switch {
		case l.hello.Leader.GetNodeId() == 0: // A node holds a poll until it knows a leader.
			p.keep(l, now)
		case l.offers(featureSpare): // It announces the next leader by itself.
			p.keep(l, min(now+leaderPoll, relayAt))
		default:
			p.keep(l, min(now+step, relayAt))
		}
		p.searchPlan.onKept(l, now)
	} else {
		p.onFailure(l, reason, failureTransient, now)
	}
	if leader != nil && leader != l.address {
		p.searchPlan.onLeaderNamed(leader, l.hello.Leader.NodeId, p.roundTrip, now)
	}
}

// keep makes the link the only one to its node.
func (p *connectionPool) keep(spare *link, pollAt time.Duration) {
	spare.state, spare.dueAt = stateSpare, pollAt
	for _, l := range p.links {
		if l != spare && l.node == spare.node {
			p.close(l)
		}
	}
}

// Failures

func (p *connectionPool) onFailure(l *link, reason string, failure dialFailure, now time.Duration) {
	p.close(l)
	p.dueAt = now
	if p.isSearching() {
		p.book.errors[l.address.endpoint], l.address.failure = reason, failure
		p.searchPlan.onFailure(l.address, now)
	} else {
		p.sparePlan.onFailure(l, failure != failureTransient, now)
	}
}

func (p *connectionPool) onForeign(l *link, detail string, now time.Duration) {
	reason := fmt.Sprintf("%v (%s)", errOtherCluster, detail)
	if p.isSearching() || l.address == p.book.leader { // A mere spare logs no warning.
		p.probe.onForeign(l.address, reason, p.isSearching(), now)
	}
	p.onFailure(l, reason, failureForeign, now)
}

func (p *connectionPool) timeOut(l *link, now time.Duration) {
	p.close(l)
	if !p.isSearching() {
		p.sparePlan.onFailure(l, false, now)
		return
	}
	setDefault(&l.address.failure, failureTransient)
	if p.book.errors[l.address.endpoint] == "" { // An earlier error explains more.
		p.book.errors[l.address.endpoint] = "no response"
	}
}

func (p *connectionPool) close(l *link) {
	p.remove(l)
	p.outputs.closeLink(l)
}

func (p *connectionPool) remove(l *link) {
	p.links = filter(p.links, func(each *link) bool { return each != l })
}
