// A program that uses what release 62db2b3 added to the Go client.
package main

import (
	"context"
	"errors"
	"time"

	"lockd"
)

func check(condition bool) {
	if !condition {
		panic("differs from the release")
	}
}

func main() {
	ctx := context.Background()
	client, err := lockd.New(lockd.Config{TTL: time.Minute, Timeout: 30 * time.Second})
	check(err == nil)
	january := lockd.Period{Key: "2030-01", Keep: time.Hour}
	job := func(context.Context, *lockd.Lock, string) error { return nil }

	other, err := client.Lock(ctx, "pay")
	check(err == nil)
	ran, err := client.TryOnce(ctx, "pay", january, job)
	check(!ran && errors.Is(err, lockd.ErrBusy))
	check(other.Unlock() == nil)
	for _, isFirst := range []bool{true, false} {
		ran, err = client.TryOnce(ctx, "pay", january, job, lockd.MaxHold(time.Hour))
		check(ran == isFirst && err == nil)
	}
	check(client.Close() == nil)
}
