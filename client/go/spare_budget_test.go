package lockd

import (
	"testing"
	"time"
)

func TestProcessHas64SparesAndGivesThemToHoldersFirst(t *testing.T) {
	totals := new(spareTotals)
	clients := make([]spareBudget, 23)
	ask := func(client, wanted int, isHolder bool, granted int) {
		t.Helper()
		clients[client].totals = totals
		if got := clients[client].ask(wanted, isHolder, 0); got != granted {
			t.Fatalf("client %d has got %d spares instead of %d", client, got, granted)
		}
	}
	for i := 0; i < 21; i++ {
		ask(i, 3, false, 3)
	}
	ask(21, 3, false, 0)
	ask(22, 3, true, 0)
	ask(0, 3, false, 0) // It makes room for the holder.
	ask(1, 3, false, 3)
	ask(21, 3, false, 0)
	ask(22, 3, true, 3)
	ask(22, 0, false, 0)
	ask(0, 3, false, 3)
}

func TestLackOfDescriptorsCostsAllSparesForAMinute(t *testing.T) {
	totals := new(spareTotals)
	holder, other := spareBudget{totals: totals}, spareBudget{totals: totals}
	other.onShortage(0)
	if during, after := holder.ask(2, true, 59*time.Second), holder.ask(2, true, 60*time.Second); during != 0 || after != 2 {
		t.Error("the holder has got", during, "spares, and then", after)
	}
}
