package lockd

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// newSecureCluster returns three nodes with TLS, and the configuration of a client.
func newSecureCluster(t *testing.T) (*cluster, Config) {
	file := newCertificates(t)
	ca := file("authority.crt")
	nodes := newCluster(t, 3, "--authority="+ca, "--certificate="+file("node.crt"), "--key="+file("node.key"),
		"--client-certificates=required")
	return nodes, Config{Endpoints: nodes.endpoints, CAFile: ca, CertFile: file("app.crt"), KeyFile: file("app.key")}
}

// newClientWithOwnBudget returns a client that the other tests cannot deprive of spares.
func newClientWithOwnBudget(t *testing.T, config Config) *Client {
	client := newClient(t, config)
	client.spares.budget.totals = new(spareTotals)
	return client
}

// awaitLocked evaluates a condition under Client.mu.
func awaitLocked(t *testing.T, client *Client, what string, isSo func() bool) {
	t.Helper()
	await(t, what, func() bool {
		client.mu.Lock()
		defer client.mu.Unlock()
		return isSo()
	})
}

// awaitSpares waits until the client uses the leader, and its pool has so many spares and nothing else.
func awaitSpares(t *testing.T, client *Client, count int) (spares []*link) {
	t.Helper()
	awaitLocked(t, client, "the client has its spares", func() bool {
		spares = filter(client.pool.links, func(l *link) bool { return l.state == stateSpare })
		return client.isReachable() && !client.link.isRelay() && len(spares) == count && len(client.pool.links) == count
	})
	return spares
}

func TestSparesSurviveTheLeaderAndEndWithClose(t *testing.T) {
	t.Parallel()
	nodes, config := newSecureCluster(t)
	client := newClientWithOwnBudget(t, config)
	lock := hold(t, client, "a")
	awaitSpares(t, client, 2)
	nodes.killLeader(client)
	expect(t, lock.Unlock())
	spare := awaitSpares(t, client, 1)[0]
	expect(t, client.Close())
	await(t, "the spare is closed", func() bool { return errors.Is(spare.socket.SetDeadline(time.Time{}), net.ErrClosed) })
	if totals := client.spares.budget.totals; totals.granted != 0 || totals.claimed != 0 {
		t.Error("the client keeps", totals.granted, "spares and claims", totals.claimed)
	}
}

func TestIdleClientReturnsItsShareWithoutClose(t *testing.T) {
	t.Parallel()
	_, config := newSecureCluster(t)
	client := newClientWithOwnBudget(t, config)
	expect(t, hold(t, client, "a").Unlock())
	awaitSpares(t, client, 2)
	awaitLocked(t, client, "the client stops", func() bool {
		client.usedAt = time.Now().Add(-idleMax)
		return !client.isSupervised
	})
	if totals := client.spares.budget.totals; totals.granted != 0 || totals.claimed != 0 || len(client.pool.links) != 0 {
		t.Error("the client keeps", totals.granted, "spares and claims", totals.claimed)
	}
}

func TestOnlyASessionWithTLSGetsSpares(t *testing.T) {
	for _, each := range []struct {
		tls     *tls.Config
		session *session
		spares  int
	}{{&tls.Config{}, &session{}, 2}, {&tls.Config{}, nil, 0}, {nil, &session{}, 0}} {
		client := newClientWithOwnBudget(t, Config{Endpoints: []string{"a", "b", "c"}, TLS: each.tls})
		client.session = each.session
		client.spares.review(client.clock())
		if client.session = nil; client.pool.sparePlan.budget != each.spares {
			t.Errorf("%d spares for %+v", client.pool.sparePlan.budget, each)
		}
	}
}

func TestSparesAreReplacedWhenTheCredentialsChange(t *testing.T) {
	t.Parallel()
	_, config := newSecureCluster(t)
	var warnings atomic.Int64
	config.Logf = func(string, ...any) { warnings.Add(1) }
	client := newClientWithOwnBudget(t, config)
	hold(t, client, "a")
	old := awaitSpares(t, client, 2)
	pem, err := os.ReadFile(config.CertFile)
	expect(t, err)
	expect(t, os.WriteFile(config.CertFile+".new", append(pem, '\n'), 0o600))
	expect(t, os.Rename(config.CertFile+".new", config.CertFile))
	awaitLocked(t, client, "the old spares are gone", func() bool {
		if client.spares.checkAt != never {
			client.spares.checkAt = 0
		}
		return !contains(client.pool.links, old[0]) && !contains(client.pool.links, old[1])
	})
	if awaitSpares(t, client, 2); warnings.Load() > 0 {
		t.Error("the client has warned")
	}
}
