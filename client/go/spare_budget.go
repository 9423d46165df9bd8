package lockd

import (
	"sync"
	"time"
)

// spareTotals are the sums over the clients of a process.
type spareTotals struct {
	mu               sync.Mutex
	granted, claimed int
	shortUntil       time.Duration
}

var processSpares = &spareTotals{shortUntil: -never}

// A spareBudget is one client's share of the spare connections that a process may keep.
//
// A client gets all the spares that it wants, or none. Holders come first: the other clients give
// their spares up while a holder lacks its own. All do so while the process is short of descriptors.
// A share changes only in ask, so a client that has one must ask about once a second.
type spareBudget struct {
	totals  *spareTotals // Its mutex also guards the fields below.
	granted int
	claimed int // what a holder wants, or what another client has
}

// ask returns how many spares the client may keep from now on.
func (b *spareBudget) ask(wanted int, isHolder bool, now time.Duration) int {
	totals := b.totals
	totals.mu.Lock()
	defer totals.mu.Unlock()
	othersGranted, othersClaimed := totals.granted-b.granted, totals.claimed-b.claimed
	b.granted, b.claimed = 0, 0
	if now >= totals.shortUntil && (isHolder || othersClaimed+wanted <= sparesMax) {
		b.claimed = wanted
	}
	if othersGranted+wanted <= sparesMax {
		b.granted = b.claimed
	}
	totals.granted, totals.claimed = othersGranted+b.granted, othersClaimed+b.claimed
	return b.granted
}

// onShortage records that the process has few descriptors left.
func (b *spareBudget) onShortage(now time.Duration) {
	b.totals.mu.Lock()
	defer b.totals.mu.Unlock()
	b.totals.shortUntil = now + shortage
}
