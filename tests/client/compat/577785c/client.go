// A program that uses what release 577785c added to the Go client.
package main

import (
	"context"
	"errors"
	"log"
	"strings"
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

func holds(client *lockd.Client) {
	lock := must(client.Lock(ctx, "a", lockd.Value("here"), lockd.AtLeast(time.Hour), lockd.LockDelay(time.Millisecond)))
	var info lockd.LockInfo = must(client.Read(ctx, "a"))
	check(info.Holders[0] == lockd.Holder{Value: "here", Owner: "shop", Token: lock.Token(), Mode: lockd.Exclusive})
	check(info.Waiters == 0 && !info.Delayed && lockd.Shared.String() == "shared")
	select {
	case <-lock.Jeopardy():
		check(false)
	default:
	}
	_, err := client.Lock(lock.Context(), "a")
	is(err, lockd.ErrDeadlock)
	other := must(client.Lock(lockd.Detach(lock.Context()), "b"))
	is(lock.Unlock(), nil)
	check(must(client.Read(ctx, "a")).Delayed)
	is(other.Unlock(), nil)

	short := must(client.Lock(ctx, "short", lockd.MaxHold(2*time.Second)))
	<-short.Context().Done()
	is(short.Unlock(), lockd.ErrLost)
}

func periods(client *lockd.Client) {
	var key string
	var job lockd.Job = func(_ context.Context, _ *lockd.Lock, period string) error {
		key = period
		return nil
	}
	january := lockd.Period{Key: "2030-01", Keep: time.Hour, Wait: 30 * time.Second}
	_, err := client.Once(ctx, "pay", january, func(context.Context, *lockd.Lock, string) error { return lockd.ErrTooLate })
	is(err, lockd.ErrTooLate)
	check(must(client.Once(ctx, "pay", january, job, lockd.MaxHold(time.Hour))) && key == "2030-01")
	check(!must(client.Once(ctx, "pay", january, job)) && must(client.Read(ctx, "pay/done/2030-01")).Delayed)
	check(must(client.Once(ctx, "daily", lockd.Period{Every: 24 * time.Hour}, job)) && strings.HasSuffix(key, "T00:00:00Z"))
}

func main() {
	client := must(lockd.New(lockd.Config{TTL: time.Minute, Grace: 30 * time.Second, Timeout: 30 * time.Second, Owner: "shop"}))
	holds(client)
	periods(client)
	is(client.Close(), nil)
}
