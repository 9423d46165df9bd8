package lockd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lockd/internal/pb"
)

func TestModes(t *testing.T) {
	t.Parallel()
	client := newCluster(t, 1).client()
	first, second := hold(t, client, "rw", Shared), hold(t, client, "rw", Update)
	if second.Token() <= first.Token() || second.FenceFloor() != first.Token() {
		t.Errorf("tokens %d and %d, floor %d", first.Token(), second.Token(), second.FenceFloor())
	}
	expect(t, errorOf(client.TryLock(background, "rw")), ErrBusy)
	if err := errorOf(client.TryLock(background, "rw")); !strings.Contains(err.Error(), "held or delayed") {
		t.Error("the error blames a holder:", err)
	}
	if err := errorOf(client.TryLock(background, "free", Also(Update, "rw"))); !strings.Contains(err.Error(), `"free", "rw"`) {
		t.Error("the error omits the busy name:", err)
	}
	expect(t, errorOf(client.TryLock(background, "rw", Update)), ErrBusy)

	hold(t, client, "pool", Permits(2, 3))
	expect(t, errorOf(client.TryLock(background, "pool", Permits(2, 3))), ErrBusy)
	expect(t, errorOf(client.TryLock(background, "a", Also(Permits(2, 3), "pool"))), ErrBusy)
	all := hold(t, client, "a", Also(Permits(1, 3), "pool"), Also(Exclusive, "b", "c"))
	expect(t, errorOf(client.TryLock(background, "c")), ErrBusy)
	expect(t, all.Unlock())
	hold(t, client, "c")
}

func TestRead(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := newClient(t, Config{Endpoints: nodes.endpoints, Owner: "me"})
	lock := hold(t, client, "pool", Permits(2, 3), Value("v"), Also(Shared, "config"))
	start(background, client, "pool")
	nodes.awaitWaiters("pool", 1)
	expect(t, hold(t, client, "daily", AtLeast(time.Hour)).Unlock())
	for name, wanted := range map[string]LockInfo{
		"pool":   {Holders: []Holder{{"v", "me", lock.Token(), Permits(2, 3)}}, Waiters: 1},
		"config": {Holders: []Holder{{"", "me", lock.Token(), Shared}}},
		"daily":  {Delayed: true},
		"free":   {},
	} {
		if info, err := client.Read(background, name); err != nil || !reflect.DeepEqual(info, wanted) {
			t.Error(name, info, err)
		}
	}
}

func TestLargestRequest(t *testing.T) {
	t.Parallel()
	var names []string
	for i := 0; i < namesMax; i++ {
		names = append(names, fmt.Sprintf("%0*d\xff", namesBytesMax/namesMax-1, i))
	}
	hold(t, newCluster(t, 1).client(), names[0], Also(Permits(permitsMax, permitsMax), names[1:]...),
		Value(strings.Repeat("v", valueBytesMax)))
}

func TestDeadlineOfWait(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := nodes.client()
	hold(t, client, "a")
	await(t, "a wait ends as busy", func() bool {
		ctx, cancel := context.WithTimeout(background, 200*time.Millisecond)
		defer cancel()
		_, err := client.Lock(ctx, "a")
		expect(t, err, context.DeadlineExceeded)
		return errors.Is(err, ErrBusy)
	})
	nodes.awaitWaiters("a", 0)

	down := newClient(t, Config{Endpoints: []string{freeAddress(t)}, Timeout: 300 * time.Millisecond})
	await(t, "the error has its cause", func() bool {
		_, err := down.TryLock(background, "a")
		expect(t, err, ErrUnavailable)
		return strings.Contains(err.Error(), "connection refused")
	})
	expect(t, errorOf(down.Election("a").Leader(background)), ErrUnavailable)
	expect(t, down.Close())
}

func TestNoUpdateIsLostInFailovers(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3)
	clients := []*Client{nodes.client(), nodes.client()}
	bystander := hold(t, clients[0], "bystander")
	var counter, updates, token atomic.Uint64
	var group sync.WaitGroup
	ctx, stop := context.WithCancel(background)
	defer group.Wait()
	defer stop()
	increment := func(_ context.Context, lock *Lock) error {
		if previous := token.Swap(lock.Token()); previous >= lock.Token() {
			t.Errorf("token %d after %d", lock.Token(), previous)
		}
		value := counter.Load()
		time.Sleep(5 * time.Millisecond)
		counter.Store(value + 1)
		updates.Add(1)
		return nil
	}
	for i := 0; i < 8; i++ {
		group.Add(1)
		go func(client *Client) {
			defer group.Done()
			for ctx.Err() == nil {
				if err := client.Do(ctx, "counter", increment); err != nil && !errors.Is(err, context.Canceled) {
					t.Error(err)
					return
				}
			}
		}(clients[i%2])
	}
	await(t, "the counter grows", func() bool { return updates.Load() > 20 })
	nodes.killLeader(clients[0])
	before := updates.Load()
	await(t, "the counter grows again", func() bool { return updates.Load() > before+20 })
	stop()
	group.Wait()
	if counter.Load() != updates.Load() {
		t.Errorf("the counter is %d after %d updates", counter.Load(), updates.Load())
	}
	expect(t, bystander.Unlock())
	await(t, "all locks are free", func() bool { return len(nodes.list("list")) == 0 })
}

func TestMoreRequestsThanSequenceNumbersShareOneSession(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := nodes.client()
	gate := hold(t, client, "gate")
	const count = 2 * windowSize
	results := make(chan error, count)
	for i := 0; i < count; i++ {
		go func() {
			results <- client.Do(background, "gate", func(context.Context, *Lock) error { return nil }, Shared)
		}()
	}
	nodes.awaitWaiters("gate", count)
	if sessions := nodes.list("sessions"); len(sessions) != 1 {
		t.Errorf("sessions: %v", sessions)
	}
	expect(t, gate.Unlock())
	for i := 0; i < count; i++ {
		expect(t, receive(t, results))
	}
}

func TestNestedLocksDetectDeadlocks(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client, other := nodes.client(), nodes.client()
	expect(t, client.Do(background, "outer", func(ctx context.Context, _ *Lock) error {
		return client.Do(ctx, "inner", func(ctx context.Context, _ *Lock) error {
			expect(t, receive(t, start(ctx, client, "outer")), ErrDeadlock)
			expect(t, receive(t, start(ctx, client, "inner")), ErrDeadlock)
			expect(t, errorOf(client.TryLock(ctx, "inner")), ErrBusy)
			expect(t, errorOf(client.Election("inner").Leader(ctx)))
			return receive(t, start(ctx, client, "third"))
		})
	}))

	x, y := hold(t, client, "x"), hold(t, other, "y")
	waiter := start(x.Context(), client, "y")
	nodes.awaitWaiters("y", 1)
	expectText(t, receive(t, start(y.Context(), other, "x")), ErrDeadlock, `waits for "y"`)
	expect(t, y.Unlock())
	expect(t, receive(t, waiter))
}

func TestDeadlocksAreDetectedThroughLockContextsAndClients(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client, other := nodes.client(), nodes.client()
	a := hold(t, client, "a")
	expect(t, receive(t, start(a.Context(), other, "a")), ErrDeadlock) // It has not connected yet.
	b, err := other.Lock(a.Context(), "b")
	expect(t, err)
	defer b.Unlock()
	expect(t, receive(t, start(b.Context(), client, "a")), ErrDeadlock)
	expect(t, receive(t, start(b.Context(), client, "b")), ErrDeadlock)
	expect(t, a.Unlock())
	expect(t, receive(t, start(b.Context(), client, "a")))
}

func TestLocksOfAnotherClusterAreNotListed(t *testing.T) {
	t.Parallel()
	foreign, node := hold(t, newCluster(t, 1).client(), "a"), newFakeNode(t, usual)
	expect(t, receive(t, start(foreign.Context(), node.client, "a")))
	if listed := received[*pb.AcquireRequest](t, node, 1)[0].WaitedForBy; len(listed) != 0 {
		t.Errorf("the request lists %v", listed)
	}
}

func TestTryAfterACancelledRequestFindsTheLockFree(t *testing.T) {
	t.Parallel()
	client := newCluster(t, 1).client()
	expect(t, hold(t, client, "a").Unlock())
	for i := 0; i < 20; i++ {
		request, err := newRequest("a", []Option{AtLeast(time.Duration(i%2) * time.Hour)})
		expect(t, err)
		client.mu.Lock() // The request is abandoned before its reply can arrive.
		a := client.session.add(request)
		client.flush()
		client.session.abandon(a)
		client.mu.Unlock()
		lock, err := client.TryLock(background, "a")
		expect(t, err)
		expect(t, lock.Unlock())
	}
}

func TestOnlyAnExclusiveHolderLeads(t *testing.T) {
	t.Parallel()
	client := newCluster(t, 1).client()
	hold(t, client, "shared", Shared, Value("v"))
	hold(t, client, "a", Also(Exclusive, "z", "m"), Value("v"))
	for name, value := range map[string]string{"shared": "", "z": "v", "a": ""} {
		leader, err := client.Election(name).Leader(background)
		if err != nil || leader.Value != value || (leader == Leader{}) != (name == "shared") {
			t.Error(name, leader, err)
		}
	}
}

// The cluster counts an outcome as a waiter until a request that it executes acknowledges it.
func TestRefusedRequestsLeaveNoOutcomesBehind(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	nodes.lockctl("settings", "set", "waiters_per_session_max=2")
	client := nodes.client()
	hold(t, client, "a")
	for i := 0; i < 3; i++ {
		ctx, cancel := context.WithCancel(background)
		waiter := start(ctx, client, "a")
		nodes.awaitWaiters("a", 1)
		cancel()
		expect(t, receive(t, waiter), context.Canceled)
		nodes.awaitWaiters("a", 0)
		expect(t, errorOf(client.Lock(background, "b", Also(Shared, "b"))), ErrInvalid)
	}
}

func TestRevokedLockPassesOnAfterWorkReturns(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := nodes.client()
	err := client.Do(background, "a", func(ctx context.Context, lock *Lock) error {
		derived, cancel := context.WithCancel(ctx)
		defer cancel()
		nodes.lockctl("unlock", "a")
		receive(t, derived.Done())
		expectText(t, lock.Err(), ErrLost, "operator")
		expect(t, errorOf(client.TryLock(background, "a")), ErrBusy)
		return ctx.Err()
	})
	expect(t, err, ErrLost, context.Canceled)
	next := hold(t, client, "a")
	expect(t, next.Unlock())
	if !next.Abandoned() || hold(t, client, "a").Abandoned() {
		t.Error("only the first holder after the loss must see it")
	}
}

func TestCloseWaitsForHolders(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client, other := nodes.client(), nodes.client()
	lock := hold(t, client, "a")
	waiter := start(background, client, "a")
	nodes.awaitWaiters("a", 1)
	closed := make(chan error)
	go func() { closed <- client.Close() }()
	expect(t, receive(t, waiter), ErrClosed)
	receive(t, lock.Context().Done())
	expect(t, errorOf(other.TryLock(background, "a")), ErrBusy)
	expect(t, lock.Unlock(), ErrLost, ErrClosed)
	expect(t, receive(t, closed))
	expect(t, other.Close())
	if sessions := nodes.list("sessions"); len(sessions) != 0 {
		t.Errorf("sessions: %v", sessions)
	}
}

func TestCloseInsideWorkLeavesTheLockToExpire(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := newClient(t, Config{Endpoints: nodes.endpoints, Timeout: 100 * time.Millisecond})
	expect(t, client.Do(background, "a", func(ctx context.Context, _ *Lock) error {
		expectText(t, client.Close(), ErrClosed, "call Unlock first")
		expect(t, ctx.Err(), context.Canceled)
		expect(t, errorOf(nodes.client().TryLock(background, "a")), ErrBusy)
		return nil
	}), ErrLost, ErrClosed)
}

func TestIdleClientStopsAndResumes(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := nodes.client()
	for i := 0; i < 2; i++ {
		expect(t, hold(t, client, "a").Unlock())
		await(t, "the client stops", func() bool {
			client.mu.Lock()
			defer client.mu.Unlock()
			client.usedAt = time.Now().Add(-idleMax)
			return !client.isSupervised && client.link == nil
		})
	}
	if sessions := nodes.list("sessions"); len(sessions) != 0 {
		t.Errorf("sessions: %v", sessions)
	}
}

func TestLimitOfSessions(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	nodes.lockctl("settings", "set", "sessions_max=1")
	hold(t, nodes.client(), "a")
	client := nodes.client()
	waiter := start(background, client, "b")
	expectText(t, errorOf(client.TryLock(background, "c")), ErrUnavailable, "sessions_max")
	nodes.lockctl("settings", "set", "sessions_max=2")
	expect(t, receive(t, waiter))

	tooLong := newClient(t, Config{Endpoints: nodes.endpoints, TTL: 100 * time.Hour})
	expectText(t, receive(t, start(background, tooLong, "d")), ErrInvalid, "cannot open a session")
}

func TestElection(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3)
	client := newClient(t, Config{Endpoints: nodes.endpoints, Owner: "me"})
	election, leaders, observed := client.Election("db"), make(chan Leader, 100), make(chan error, 1)
	observer := nodes.client()
	go func() { observed <- observer.Election("db").Observe(background, func(l Leader) { leaders <- l }) }()
	awaitLeader := func(wanted Leader) {
		for receive(t, leaders) != wanted {
		}
	}
	awaitLeader(Leader{})

	first, err := election.Campaign(background, "one")
	expect(t, err)
	defer first.Unlock()
	awaitLeader(Leader{"one", "me", first.Token()})
	terms, resign, result := make(chan uint64, 2), make(chan error), make(chan error, 1)
	go func() {
		result <- election.Run(background, "two", func(ctx context.Context, lock *Lock) error {
			defer lock.Unlock()
			terms <- lock.Token()
			select {
			case <-ctx.Done():
				return ctx.Err()
			case err := <-resign:
				return err
			}
		})
	}()
	nodes.killLeader(client)
	if leader, err := election.Leader(background); err != nil || leader.Value != "one" {
		t.Fatal(leader, err)
	}
	expect(t, first.Unlock())
	awaitLeader(Leader{"two", "me", receive(t, terms)})
	nodes.lockctl("unlock", "db")
	awaitLeader(Leader{"two", "me", receive(t, terms)})
	resign <- os.ErrExist
	expect(t, receive(t, result), os.ErrExist)
	awaitLeader(Leader{})
	expect(t, observer.Close())
	expect(t, receive(t, observed), ErrClosed)
}

func newCertificates(t *testing.T) func(string) string {
	folder := t.TempDir()
	expect(t, exec.Command(filepath.Join(programs, "lockd"), "certificates", folder, "--clients=app").Run())
	return func(name string) string { return filepath.Join(folder, name) }
}

func TestRevokedLeaderIsReportedUntilItResigns(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client := nodes.client()
	term := hold(t, client, "db")
	nodes.lockctl("unlock", "db")
	receive(t, term.Context().Done())
	if leader, err := client.Election("db").Leader(background); err != nil || leader.Token != term.Token() {
		t.Fatal(leader, err)
	}
	expect(t, term.Unlock(), ErrLost)
	if leader, err := client.Election("db").Leader(background); err != nil || leader != (Leader{}) {
		t.Fatal(leader, err)
	}
}

func TestLeaderFromBeforeARestoreIsNotReported(t *testing.T) {
	restored := &pb.HoldRecord{Token: 1, Mode: pb.LockMode_LOCK_MODE_EXCLUSIVE, IsRevoked: true, IsRestored: true}
	if leader := leaderOf(&pb.LockRecord{Holds: []*pb.HoldRecord{restored}}); leader != (Leader{}) {
		t.Fatal(leader)
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	file, foreign := newCertificates(t), newCertificates(t)
	ca := file("authority.crt")
	secure := newCluster(t, 1, "--authority="+ca, "--certificate="+file("node.crt"), "--key="+file("node.key"),
		"--client-certificates=required").endpoints
	plain := newCluster(t, 1)
	hold(t, plain.client(), "a")

	certificate, err := tls.LoadX509KeyPair(file("app.crt"), file("app.key"))
	expect(t, err)
	pem, err := os.ReadFile(ca)
	expect(t, err)
	custom := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{certificate}}
	custom.RootCAs.AppendCertsFromPEM(pem)
	hold(t, newClient(t, Config{Endpoints: secure, TLS: custom}), "a")
	hold(t, newClient(t, Config{Endpoints: secure, CAFile: ca, CertFile: file("app.crt"), KeyFile: file("app.key")}), "b")

	// Even an unlimited wait ends if no retry can help.
	for i, test := range []struct {
		config Config
		text   string
	}{
		{Config{Endpoints: secure}, "TLS"},
		{Config{Endpoints: plain.endpoints, CAFile: ca}, "does not use TLS"},
		{Config{Endpoints: secure, CAFile: foreign("authority.crt")}, "unknown authority"},
		{Config{Endpoints: secure, CAFile: ca}, "only clients with a certificate"},
		{Config{Endpoints: secure, CAFile: ca, CertFile: foreign("app.crt"), KeyFile: foreign("app.key")}, "tls: "},
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			expectText(t, receive(t, start(background, newClient(t, test.config), "c")), ErrUnavailable, test.text)
		})
	}
}
