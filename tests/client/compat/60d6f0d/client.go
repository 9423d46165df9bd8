// A program written against the Go client of release 60d6f0d. It uses every exported name.
//
//	client                   takes locks at the node that the LOCKD_ variables describe
//	client ENDPOINT SILENT   passes addresses and credentials in the Config; see go.txt
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log"
	"os"
	"os/exec"
	"time"

	"lockd"
)

var ctx = context.Background()

func check(condition bool) {
	if !condition {
		panic("differs from the release")
	}
}

func is(err, want error) {
	if !errors.Is(err, want) {
		log.Panicf("got %v, want %v", err, want)
	}
}

func must[T any](value T, err error) T {
	is(err, nil)
	return value
}

// try returns the error of TryLock, or else that of Unlock.
func try(client *lockd.Client, name string, options ...lockd.Option) error {
	lock, err := client.TryLock(ctx, name, options...)
	if err != nil {
		return err
	}
	return lock.Unlock()
}

func exclusion(client *lockd.Client) {
	lock := must(client.Lock(ctx, "a", lockd.Value("here")))
	var token uint64 = lock.Token()
	check(lock.Err() == nil && lock.FenceFloor() == token && !lock.Abandoned())
	check(must(client.Election("a").Leader(ctx)) == lockd.Leader{Value: "here", Owner: "shop", Token: token})
	is(try(client, "a"), lockd.ErrBusy)
	is(try(client, ""), lockd.ErrInvalid)
	short, cancel := context.WithTimeout(ctx, 20*time.Millisecond)
	defer cancel()
	_, err := client.Lock(short, "a")
	is(err, context.DeadlineExceeded)
	is(lock.Unlock(), nil)
	is(lock.Unlock(), lockd.ErrUnlocked)
	<-lock.Context().Done()

	is(client.Do(ctx, "a", func(ctx context.Context, lock *lockd.Lock) error {
		check(lock.Token() > token)
		_, err := client.Lock(ctx, "a")
		return err
	}, lockd.Exclusive), lockd.ErrDeadlock)
}

func modes(client *lockd.Client) {
	check(lockd.Mode{} == lockd.Exclusive)
	lock := must(client.Lock(ctx, "stock", lockd.Update, lockd.Also(lockd.Permits(2, 3), "cpus", "disks")))
	is(try(client, "stock", lockd.Shared), nil)
	is(try(client, "stock", lockd.Update), lockd.ErrBusy)
	is(try(client, "cpus", lockd.Permits(1, 3)), nil)
	is(try(client, "disks", lockd.Permits(2, 3)), lockd.ErrBusy)
	is(lock.Unlock(), nil)
}

func revoke(ctx context.Context, name string) error {
	must(exec.Command("lockctl", "unlock", name, "--now", "--timeout", "30s").Output())
	<-ctx.Done()
	return nil
}

func loss(client *lockd.Client) {
	is(client.Do(ctx, "lost", func(ctx context.Context, _ *lockd.Lock) error { return revoke(ctx, "lost") }), lockd.ErrLost)
	lock := must(client.Lock(ctx, "lost"))
	check(lock.Abandoned())
	is(lock.Unlock(), nil)
}

func elect(election *lockd.Election) {
	check(must(election.Leader(ctx)) == lockd.Leader{})
	term := must(election.Campaign(ctx, "first"))
	observing, stop := context.WithCancel(ctx)
	defer stop()
	is(election.Observe(observing, func(leader lockd.Leader) {
		check(leader.Value == "first" && leader.Token == term.Token())
		stop()
	}), context.Canceled)
	is(term.Unlock(), nil)

	terms := 0
	is(election.Run(ctx, "second", func(ctx context.Context, _ *lockd.Lock) error {
		if terms++; terms == 1 {
			return revoke(ctx, "primary")
		}
		return nil
	}), nil)
	check(terms == 2)
}

func credentials(endpoint, silent string) {
	const ca = "tls/authority.crt"
	roots := x509.NewCertPool()
	check(roots.AppendCertsFromPEM(must(os.ReadFile(ca))))
	for _, config := range []lockd.Config{
		{CAFile: ca, CertFile: "tls/billing-1.crt", KeyFile: "tls/billing-1.key"},
		{TLS: &tls.Config{RootCAs: roots}, TokenFile: "cron.token"},
	} {
		config.Endpoints = []string{endpoint}
		client := must(lockd.New(config))
		is(try(client, "billing/1"), nil)
		is(try(client, "shop/1"), lockd.ErrDenied)
		is(client.Close(), nil)
	}
	client := must(lockd.New(lockd.Config{Endpoints: []string{silent}, Timeout: 100 * time.Millisecond}))
	is(try(client, "a"), lockd.ErrUnavailable)
}

func main() {
	if len(os.Args) == 3 {
		credentials(os.Args[1], os.Args[2])
		return
	}
	client := must(lockd.New(lockd.Config{TTL: time.Minute, Timeout: 30 * time.Second, Owner: "shop", Logf: log.Printf}))
	exclusion(client)
	modes(client)
	loss(client)
	elect(client.Election("primary"))
	is(client.Close(), nil)
	is(try(client, "a"), lockd.ErrClosed)
}
