package lockd

import (
	"fmt"
	"math/rand"
	"sort"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

const (
	ms     = time.Millisecond
	second = time.Second
)

// A simulatedNode is a host that accepts connections.
type simulatedNode struct {
	reply        proto.Message // to a hello or poll; nil if the node is frozen
	helloTime    time.Duration // beyond the round trips
	ignoresPolls bool          // as if a NAT had dropped the idle connections
	isFirewalled bool          // It drops new connections.
}

// A simulation runs a pool in simulated time, and plays both its client and the network. The id of a
// node is the first letter of its host. The host "balancer" passes each dial to the next of backends,
// and then always to the last one.
type simulation struct {
	*testing.T
	pool           *connectionPool
	now, roundTrip time.Duration
	nodes          map[string]*simulatedNode // Other hosts refuse connections.
	backends       []string
	members        []*pb.MemberRecord
	onTaken        func(host string) // By default, the node serves the client.

	used           *link
	open           map[*connection]string // the hosts
	openMax, polls int
	dialed, taken  []string
	warnings       []string
	err            error // the last one of step
	events         []simulatedEvent
}

type simulatedEvent struct {
	at         time.Duration
	connection *connection
	happen     func(*link)
}

// simulate runs a test with several fixed seeds. The members are a, b and c, and a leads.
func simulate(t *testing.T, config Config, test func(*simulation)) {
	t.Helper()
	expect(t, config.complete())
	for seed := int64(0); seed < 20 && !t.Failed(); seed++ {
		s := &simulation{T: t, now: time.Hour, roundTrip: ms, open: map[*connection]string{}}
		s.pool, s.onTaken = newConnectionPool(&config, rand.New(rand.NewSource(seed)), s), func(string) { s.serve() }
		s.advertise("a", "b", "c")
		s.elect("a", "abc")
		if test(s); t.Failed() {
			t.Log("with the seed", seed)
		}
	}
}

func endpoints(hosts string) Config { return Config{Endpoints: []string{hosts}} }

func hintTo(host string) *pb.LeaderHint {
	if host == "" {
		return &pb.LeaderHint{}
	}
	return &pb.LeaderHint{NodeId: uint64(host[0]), ClientAddress: []byte(host)}
}

func helloOf(host, leader string, features uint64) *pb.ServerHello {
	return &pb.ServerHello{Magic: magic, Version: 1, FeatureLevel: 6, ClusterId: 5, NodeId: uint64(host[0]), Leader: hintTo(leader), Features: features}
}

// elect leaves only these hosts up. The leader may be "".
func (s *simulation) elect(leader, hosts string) {
	s.nodes = map[string]*simulatedNode{"frozen": {}}
	for _, host := range strings.Split(hosts, "") {
		s.nodes[host] = &simulatedNode{reply: helloOf(host, leader, featureRelay|featurePoll|featureSpare)}
	}
}

// offerOnly limits the features in the hellos of all nodes.
func (s *simulation) offerOnly(features uint64) {
	for _, node := range s.nodes {
		if hello, ok := node.reply.(*pb.ServerHello); ok {
			hello.Features = features
		}
	}
}

// advertise sets the addresses of the members a, b, c and so on.
func (s *simulation) advertise(hosts ...string) {
	s.members = nil
	for i, host := range hosts {
		s.members = append(s.members, &pb.MemberRecord{NodeId: uint64('a' + i), ClientAddress: []byte(host)})
	}
}

// The network

func (s *simulation) startDial(l *link) {
	host := hostOf(l.address.endpoint)
	if host == "balancer" {
		if host = s.backends[0]; len(s.backends) > 1 {
			s.backends = s.backends[1:]
		}
	}
	l.connection = &connection{owner: l}
	s.open[l.connection], s.dialed = host, append(s.dialed, host)
	s.openMax = max(s.openMax, len(s.open))
	if node := s.nodes[host]; node == nil {
		s.after(s.roundTrip, l, func(l *link) { s.pool.onFailure(l, "connection refused", failureTransient, s.now) })
	} else if !node.isFirewalled {
		s.after(s.roundTrip, l, func(l *link) { s.pool.onConnected(l, s.now) })
		s.send(3*s.roundTrip+node.helloTime, l, node.reply)
	}
}

func (s *simulation) sendPoll(l *link) {
	s.polls++
	if node := s.nodes[s.open[l.connection]]; node != nil && !node.ignoresPolls {
		delay := s.roundTrip + node.helloTime
		if hello, _ := node.reply.(*pb.ServerHello); hello.GetLeader().GetNodeId() == 0 {
			delay += 500 * ms
		}
		s.send(delay, l, node.reply)
	}
}

func (s *simulation) closeLink(l *link) {
	l.owner = nil
	delete(s.open, l.connection)
}

func (s *simulation) warn(format string, args ...any) {
	s.warnings = append(s.warnings, fmt.Sprintf(format, args...))
}

func (s *simulation) send(delay time.Duration, l *link, message proto.Message) {
	f := frame{op: opHello, message: message}
	if _, isReason := message.(*pb.Reason); isReason {
		f.op = opReason
	}
	if message != nil {
		s.after(delay, l, func(l *link) { s.pool.onFrame(l, f, s.now) })
	}
}

// after plans an event, which happens only if the connection is in the pool then.
func (s *simulation) after(delay time.Duration, l *link, happen func(*link)) {
	s.events = append(s.events, simulatedEvent{s.now + delay, l.connection, happen})
	sort.SliceStable(s.events, func(i, j int) bool { return s.events[i].at < s.events[j].at })
}

// run calls step only when it is due, as the supervisor does.
func (s *simulation) run(d time.Duration) {
	s.Helper()
	for end, rounds := s.now+d, 0; ; rounds++ {
		if rounds > 100_000 {
			s.Fatal("the pool never goes to sleep")
		}
		for ; len(s.events) > 0 && s.events[0].at <= s.now; s.events = s.events[1:] {
			if l := s.events[0].connection.owner; l != nil && l != s.used {
				s.events[0].happen(l)
			}
		}
		if s.now >= s.pool.dueAt {
			s.step()
		}
		next := s.pool.dueAt
		if len(s.events) > 0 {
			next = min(next, s.events[0].at)
		}
		if s.now = clamp(next, s.now, end); next > end {
			return
		}
	}
}

// The client

func (s *simulation) step() {
	found, err := s.pool.step(s.now)
	if err != nil {
		s.err = err
		s.pool.giveUp(s.now)
	} else if found != nil {
		if s.used != nil {
			s.closeLink(s.used)
		}
		s.used, s.taken = found, append(s.taken, s.open[found.connection])
		s.onTaken(s.open[found.connection])
	}
}

func (s *simulation) serve() {
	s.used.isAccepted = true
	s.used.roundTrip = min(s.used.roundTrip, s.roundTrip)
	s.pool.onServed()
	s.pool.onMembers(&pb.StatusReply{NodeId: s.used.node, LeaderId: s.used.hello.Leader.NodeId, Members: s.members}, s.now)
}

// search is what a client does at its start, and when its link falls silent.
func (s *simulation) search(d time.Duration) {
	s.Helper()
	s.pool.search(nil, s.now)
	s.run(d)
}

// connect lets the client find the cluster and its spares, and forgets what that took.
func (s *simulation) connect(spares int) {
	s.Helper()
	s.pool.setBudget(spares)
	if s.search(3 * second); s.used == nil || len(s.open) < 1+spares {
		s.Fatal("the client has connections to", s.openHosts())
	}
	s.dialed, s.taken, s.polls = nil, nil, 0
}

func (s *simulation) breakLink() {
	s.closeLink(s.used)
	s.used = nil
	s.pool.search(nil, s.now)
}

// loseLeader pushes NotLeader. The new leader may be "".
func (s *simulation) loseLeader(leader string) {
	s.used.owner, s.used = s.pool.takeBack(s.used, s.now), nil
	s.pool.search(hintTo(leader), s.now)
}

func (s *simulation) spareTo(host string) *link {
	s.Helper()
	links := filter(s.pool.links, func(l *link) bool { return s.open[l.connection] == host })
	if len(links) != 1 {
		s.Fatal("the pool has", len(links), "connections to", host)
	}
	return links[0]
}

// Checks

func (s *simulation) openHosts() (hosts []string) {
	for _, host := range s.open {
		hosts = append(hosts, host)
	}
	sort.Strings(hosts)
	return hosts
}

func (s *simulation) dialsTo(host string) int {
	return len(filter(s.dialed, func(each string) bool { return each == host }))
}

func (s *simulation) expectHosts(what string, hosts []string, wanted string) {
	s.Helper()
	if got := strings.Join(hosts, " "); got != wanted {
		s.Errorf("%s %q instead of %q; the dials were %v", what, got, wanted, s.dialed)
	}
}

func (s *simulation) expectTaken(hosts string) {
	s.Helper()
	s.expectHosts("the client has taken", s.taken, hosts)
}

func (s *simulation) expectOpen(hosts string) {
	s.Helper()
	s.expectHosts("the open connections are", s.openHosts(), hosts)
}

func (s *simulation) expectCount(what string, count, least, most int) {
	s.Helper()
	if count < least || count > most {
		s.Errorf("%d %s instead of %d to %d; the dials were %v", count, what, least, most, s.dialed)
	}
}

func (s *simulation) expectDials(least, most int) {
	s.Helper()
	s.expectCount("dials", len(s.dialed), least, most)
}

func (s *simulation) expectDialsTo(host string, least, most int) {
	s.Helper()
	s.expectCount("dials to "+host, s.dialsTo(host), least, most)
}
