package lockd

import (
	"sort"
	"strings"
	"time"

	"lockd/internal/pb"
)

type dialFailure int

const (
	failureNone dialFailure = iota
	failureTransient
	failureFull      // The node has no room for the connection.
	failurePermanent // No retry with these settings can succeed.
	failureForeign   // The node belongs to another cluster.
)

type address struct {
	endpoint   string        // host:port
	isEndpoint bool          // It is in Config.Endpoints.
	isOwn      bool          // Exactly one member advertises it. Any other address may be a balancer's.
	node       uint64        // where it has last led
	turn       int           // selects the first IP address that a dial tries
	dialAt     time.Duration // the earliest time for the next dial; the pool sets it
	lostAt     time.Duration // since when its node has lacked a spare
	isTried    bool          // in this search, by a dial or a poll
	failure    dialFailure   // in this search
}

func (a *address) mayHaveSpare() bool { return a.isOwn || a.isEndpoint }

// An addressBook has the addresses that a client knows: its endpoints, and those that the cluster
// has named.
type addressBook struct {
	endpoints, learned []*address
	members            []uint64 // node ids
	leader             *address // the last one that was named; nil while the client uses the leader itself
	leaderNode         uint64
	errors             map[string]string // by address, since a leader last served a request
}

// A namedNode is a *pb.LeaderHint or *pb.MemberRecord.
type namedNode interface {
	GetNodeId() uint64
	GetClientAddress() []byte
}

// addressOf returns "" if the node has no address.
func addressOf(node namedNode) string {
	return parseAddress(string(node.GetClientAddress()))
}

func (b *addressBook) all() []*address {
	return append(append([]*address(nil), b.endpoints...), b.learned...)
}

// isBalancer is true for a single endpoint. That is probably a balancer, through which a client
// cannot choose a node.
func (b *addressBook) isBalancer(a *address) bool {
	return a.isEndpoint && len(b.endpoints) == 1 && !a.isOwn
}

// nodeAt returns the node that the next dial will probably reach, or zero.
func (b *addressBook) nodeAt(a *address) uint64 {
	if b.isBalancer(a) {
		return 0
	}
	return a.node
}

// isLeaders reports whether the address or the node is that of the named leader.
func (b *addressBook) isLeaders(a *address, node uint64) bool {
	return b.leader != nil && (a == b.leader || (node != 0 && node == b.leaderNode))
}

func (b *addressBook) describeErrors() string {
	var lines []string
	for endpoint, text := range b.errors {
		lines = append(lines, endpoint+": "+text)
	}
	if len(lines) == 0 {
		return "no node has responded"
	}
	sort.Strings(lines)
	return strings.Join(lines, "; ")
}

// learn returns the address of the node, or nil if it has none.
func (b *addressBook) learn(node namedNode, now time.Duration) *address {
	endpoint := addressOf(node)
	if endpoint == "" {
		return nil
	}
	for _, a := range b.all() {
		if a.endpoint == endpoint {
			setDefault(&a.node, node.GetNodeId())
			return a
		}
	}
	a := &address{endpoint: endpoint, node: node.GetNodeId(), dialAt: never, lostAt: now}
	b.learned = append(b.learned, a)
	if len(b.learned) > learnedMax {
		b.learned = b.learned[1:]
	}
	return a
}

// setMembers replaces the learned addresses with those of the members, and that of the named leader.
func (b *addressBook) setMembers(members []*pb.MemberRecord, now time.Duration) {
	owners := map[*address][]uint64{}
	b.members = nil
	for _, member := range members[:min(len(members), learnedMax)] {
		a := b.learn(member, now)
		b.members, owners[a] = append(b.members, member.NodeId), append(owners[a], member.NodeId)
	}
	b.learned = filter(b.learned, func(a *address) bool { return owners[a] != nil || a == b.leader })
	for _, a := range b.all() {
		a.isOwn = len(owners[a]) == 1
		if a.isOwn {
			a.node = owners[a][0]
		}
	}
}
