package lockd

import (
	"context"
	"sort"
	"sync"
	"time"
)

// refreshTimeout is how long a look-up can delay dials if an earlier one has succeeded.
const refreshTimeout = 100 * time.Millisecond

// A resolver remembers the IP addresses of hosts, so that a name server that fails or hangs does
// not stop the renewal of locks. Any goroutine may use it.
type resolver struct {
	lookUp func(ctx context.Context, host string) ([]string, error) // DNS, except in tests

	mu    sync.Mutex
	hosts map[string]*hostQuery // the latest of each host
}

// A hostQuery is one look-up. It outlives the dial that has started it, and later dials share it.
type hostQuery struct {
	startedAt time.Time
	running   context.Context // ends with the look-up
	ips       []string        // those of the previous query, until this one succeeds; guarded by resolver.mu
	err       error           // guarded by resolver.mu
}

// prefetch looks up a new host, which the client may have to dial when the name server is down.
func (r *resolver) prefetch(host string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if host != "" && r.hosts[host] == nil {
		r.query(host)
	}
}

// resolve returns the sorted IP addresses of the host, or the last known ones.
func (r *resolver) resolve(ctx context.Context, host string) ([]string, error) {
	var late <-chan time.Time
	r.mu.Lock()
	q := r.query(host)
	if q.ips != nil {
		late = time.After(refreshTimeout - time.Since(q.startedAt))
	}
	r.mu.Unlock()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-q.running.Done():
	case <-late:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if q.ips == nil {
		return nil, q.err
	}
	return q.ips, nil
}

// query returns the look-up that is in progress, or starts one. The caller holds r.mu.
func (r *resolver) query(host string) *hostQuery {
	var known []string
	if last := r.hosts[host]; last != nil {
		if last.running.Err() == nil {
			return last
		}
		known = last.ips
	}
	running, finish := context.WithCancel(context.Background())
	q := &hostQuery{startedAt: time.Now(), running: running, ips: known}
	r.hosts[host] = q
	go func() {
		defer finish()
		ips, err := r.lookUp(running, host)
		sort.Strings(ips) // Name servers rotate them.
		r.mu.Lock()
		defer r.mu.Unlock()
		q.err = err
		if err == nil {
			q.ips = ips
		}
	}()
	return q
}
