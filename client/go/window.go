package lockd

import (
	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

// The cluster accepts sequence numbers up to windowSize above the last acknowledged one. Acquires
// may use a third of them, so that releases always have room. The last third is for cancelling
// acquires that block the window.
const (
	windowSize  = 1024
	acquireSpan = windowSize / 3
	releaseSpan = 2 * acquireSpan
	outcomesMax = 1024 // in one request
)

// A mutation is an acquire, release or cancel. Its sequence number makes it take effect once,
// however often it is sent.
type mutation struct {
	op      opcode
	acquire *acquire
	head    pb.Mutation
	request proto.Message // points to head
	isDue   bool          // It must be sent again.
}

// A window has the mutations of a session that have no final reply yet.
type window struct {
	slots        [windowSize]*mutation // by sequence number
	last         uint64
	acknowledged uint64      // All mutations up to this one have their reply.
	hasDue       bool        // A mutation in slots may be due.
	urgent       []*mutation // releases and cancels that wait for a sequence number
	outcomes     []uint64    // ids of queued acquires whose outcome the cluster may forget
}

func (w *window) span() uint64    { return w.last - w.acknowledged }
func (w *window) isSettled() bool { return w.span() == 0 && len(w.urgent) == 0 }

func (w *window) add(sessionID uint64, m *mutation) {
	w.last++
	w.slots[w.last%windowSize] = m
	m.head.SessionId, m.head.Sequence, m.head.AcknowledgedThrough = sessionID, w.last, w.acknowledged
	m.head.AcknowledgedAcquireIds = w.takeOutcomes()
}

func (w *window) takeUrgent() *mutation {
	m := w.urgent[0]
	w.urgent[0] = nil
	if len(w.urgent) == 1 {
		w.urgent = w.urgent[:0] // The next release reuses the memory.
	} else {
		w.urgent = w.urgent[1:]
	}
	return m
}

// find returns the mutation with this sequence number, or nil if it has its reply.
func (w *window) find(sequence uint64) *mutation {
	if sequence <= w.acknowledged || sequence > w.last {
		return nil
	}
	return w.slots[sequence%windowSize]
}

func (w *window) isAnswered(m *mutation) bool {
	return m.head.Sequence != 0 && w.find(m.head.Sequence) == nil
}

func (w *window) settle(sequence uint64) {
	if w.find(sequence) != nil {
		w.slots[sequence%windowSize] = nil
	}
	for w.span() > 0 && w.find(w.acknowledged+1) == nil {
		w.acknowledged++
	}
}

// each visits the mutations in sequence order.
func (w *window) each(visit func(*mutation)) {
	for sequence := w.acknowledged + 1; sequence <= w.last; sequence++ {
		if m := w.find(sequence); m != nil {
			visit(m)
		}
	}
}

func (w *window) repeatAll() {
	w.hasDue = true
	w.each(func(m *mutation) { m.isDue = true })
}

// returnOutcomes takes the acknowledgements out of a refused request, so that a later one carries
// them. The cluster counts unacknowledged outcomes towards its limits on waiters.
func (w *window) returnOutcomes(ids *[]uint64) {
	w.outcomes, *ids = append(w.outcomes, *ids...), nil
}

func (w *window) takeOutcomes() []uint64 {
	taken := w.outcomes
	w.outcomes = nil
	if len(taken) > outcomesMax {
		taken, w.outcomes = taken[:outcomesMax], taken[outcomesMax:]
	}
	return taken
}
