package lockd

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var misuseSeed = flag.Int64("seed", 0, "the seed of TestMisuse; the default is the time")

// A misuser calls the API in random wrong ways, and checks these properties:
//
//   - Two holders never both see a nil Err, and tokens increase.
//   - A call returns either a lock or a documented error, and no call hangs.
//   - Of all calls of Unlock, exactly one has an effect.
//   - Afterwards, the cluster has no lock and the process has no goroutine of a client.
type misuser struct {
	t       *testing.T
	holders [3]atomic.Pointer[Lock] // the latest, by name
	grants  atomic.Int64
}

func (m *misuser) check(err error, allowed ...error) {
	for _, kind := range append(allowed, nil, ErrClosed) {
		if errors.Is(err, kind) {
			return
		}
	}
	m.t.Errorf("unexpected error: %v", err)
}

func (m *misuser) onGrant(name int, lock *Lock) {
	m.grants.Add(1)
	m.check(lock.Err())
	if previous := m.holders[name].Swap(lock); previous != nil {
		if previous.Err() == nil || previous.Context().Err() == nil || previous.Token() >= lock.Token() {
			m.t.Errorf("token %d was granted, and token %d has the error %v", lock.Token(), previous.Token(), previous.Err())
		}
	}
}

// unlockConcurrently calls Unlock from several goroutines.
func (m *misuser) unlockConcurrently(lock *Lock, callers int) {
	results, effective := make(chan error), 0
	for i := 0; i < callers; i++ {
		go func() {
			lock.Context().Err()
			results <- lock.Unlock()
		}()
	}
	for i := 0; i < callers; i++ {
		if err := <-results; err != ErrUnlocked {
			m.check(err)
			effective++
		}
	}
	if effective != 1 || lock.Err() == nil || lock.Context().Err() == nil {
		m.t.Errorf("%d calls of Unlock had an effect, and Err returns %v", effective, lock.Err())
	}
}

func (m *misuser) step(client *Client, random *rand.Rand) {
	index := random.Intn(len(m.holders))
	name := fmt.Sprint("lock/", index)
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	isCancelled := random.Intn(8) == 0
	if isCancelled {
		cancel()
	} else if random.Intn(3) > 0 { // The cancellation races with the grant.
		defer time.AfterFunc(time.Duration(random.Int63n(1<<random.Intn(25))), cancel).Stop()
	}
	kind := random.Intn(7)
	if kind < 3 {
		lock, err := []func(context.Context, string, ...Option) (*Lock, error){client.Lock, client.TryLock}[kind/2](ctx, name)
		if m.check(err, context.Canceled, ErrBusy); (lock == nil) == (err == nil) || (isCancelled && err == nil) {
			m.t.Errorf("got the lock %v and the error %v", lock, err)
		}
		if lock != nil {
			m.onGrant(index, lock)
			m.unlockConcurrently(lock, 1+random.Intn(3))
		}
		return
	}
	defer func() {
		if value := recover(); value != nil && value != "in work" {
			panic(value)
		}
	}()
	m.check(client.Do(ctx, name, func(ctx context.Context, lock *Lock) error {
		m.onGrant(index, lock)
		switch kind {
		case 3:
			panic("in work")
		case 4:
			m.unlockConcurrently(lock, 2)
		case 5:
			m.check(client.Do(ctx, name, func(context.Context, *Lock) error {
				if lock.Err() == nil {
					m.t.Error("a nested request got the lock that its caller holds")
				}
				return nil
			}), ErrDeadlock, context.Canceled)
		}
		return errorOf(client.Election(name).Leader(ctx))
	}), context.Canceled)
}

// TestMisuse is not parallel, so that it sees only its own goroutines.
func TestMisuse(t *testing.T) {
	seed := *misuseSeed
	if seed == 0 {
		seed = time.Now().UnixNano()
	}
	t.Log("-seed", seed)
	nodes, m, random := newCluster(t, 1), &misuser{t: t}, rand.New(rand.NewSource(seed))
	survivor := nodes.client()
	bystander := hold(t, survivor, "bystander")
	for round := 0; round < 8 && !t.Failed(); round++ {
		doomed := nodes.client()
		var group sync.WaitGroup
		for i := 0; i < 8; i++ {
			group.Add(1)
			go func(client *Client, random *rand.Rand) {
				defer group.Done()
				for step := 0; step < 25; step++ {
					switch n := random.Intn(200); {
					case n == 0:
						m.check(doomed.Close())
					case n < 4:
						breakConnection(client)
					}
					m.step(client, random)
				}
			}([]*Client{survivor, doomed}[i%2], rand.New(rand.NewSource(random.Int63())))
		}
		done := make(chan error)
		go func() {
			group.Wait()
			done <- doomed.Close()
		}()
		expect(t, receive(t, done))
		expect(t, errorOf(doomed.Lock(background, "a")), ErrClosed)
		expect(t, errorOf(doomed.TryLock(background, "a")), ErrClosed)
		expect(t, errorOf(doomed.Election("a").Leader(background)), ErrClosed)
	}
	if m.grants.Load() < 50 {
		t.Errorf("only %d grants", m.grants.Load())
	}
	expect(t, bystander.Unlock())
	await(t, "all locks are free", func() bool { return len(nodes.list("list")) == 0 })
	await(t, "the client has forgotten all requests", func() bool {
		survivor.mu.Lock()
		defer survivor.mu.Unlock()
		return survivor.session.isEmpty() && survivor.session.holds == 0 && survivor.session.unsent.Len() == 0
	})
	expect(t, survivor.Close())
	if !eventually(func() bool { return clientGoroutines() == "" }) {
		t.Error(clientGoroutines())
	}
}

func breakConnection(client *Client) {
	client.mu.Lock()
	l := client.link
	client.mu.Unlock()
	if l != nil {
		l.socket.Close()
	}
}

func TestInvalidRequests(t *testing.T) {
	t.Parallel()
	client := newCluster(t, 1).client()
	long := strings.Repeat("n", nameBytesMax)
	for text, options := range map[string][]Option{
		"two modes":       {Shared, Exclusive},
		"MaxHold must":    {MaxHold(10)},
		"AtLeast must":    {AtLeast(-time.Second)},
		"not 2h0m0s":      {LockDelay(2 * time.Hour)},
		"is nil":          {nil},
		"Permits(0, 3)":   {Permits(0, 3)},
		"Permits(4, 3)":   {Also(Permits(4, 3), "b")},
		"Permits(-1, -1)": {Permits(-1, -1)},
		"bytes, not 0":    {Also(Shared, "")},
		"not 4097":        {Value(strings.Repeat("v", 4097))},
		"not 129 names":   {Also(Shared, strings.Fields(strings.Repeat("b ", 128))...)},
		"of 32769 bytes":  {Also(Shared, strings.Fields(strings.Repeat(long+" ", 32))...)},
		"was not granted": {Also(Shared, "a")},
	} {
		expectText(t, errorOf(client.Lock(background, "a", options...)), ErrInvalid, text)
	}
	expectText(t, errorOf(client.Lock(background, long+"n")), ErrInvalid, "not 1025")
	expectText(t, client.Election("").Observe(background, func(Leader) {}), ErrInvalid, "not 0")
	hold(t, client, long)
}
