// A replica in Go. replicas.py describes its input and output.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"lockd"
)

var errJob = errors.New("the job failed")

func job(_ context.Context, lock *lockd.Lock, period string) error {
	fmt.Println("start", period, lock.Token())
	var reply string
	if fmt.Scan(&reply); reply == "abort" {
		panic(errJob)
	} else if reply != "ok" {
		return errJob
	}
	return nil
}

func word(ran bool, err error) string {
	switch {
	case err == nil && ran:
		return "ran"
	case err == nil:
		return "done"
	case errors.Is(err, errJob):
		return "failed"
	case ran && errors.Is(err, lockd.ErrLost):
		return "unmarked"
	case errors.Is(err, lockd.ErrBusy):
		return "busy"
	case errors.Is(err, lockd.ErrTooLate):
		return "late " + err.Error()
	case errors.Is(err, lockd.ErrInvalid):
		return "refused"
	case errors.Is(err, lockd.ErrUnavailable):
		return "unavailable"
	}
	return err.Error()
}

func fire(client *lockd.Client, period lockd.Period) (result string) {
	defer func() {
		if cause := recover(); cause != nil {
			result = word(true, cause.(error))
		}
	}()
	if period.Wait == 0 {
		return word(client.TryOnce(context.Background(), "job", period, job))
	}
	return word(client.Once(context.Background(), "job", period, job))
}

func main() {
	ttl, _ := time.ParseDuration(os.Args[1] + "ms")
	client, err := lockd.New(lockd.Config{TTL: ttl})
	if err != nil {
		log.Fatal(err)
	}
	for {
		var key string
		var every, keep, wait time.Duration
		if _, err := fmt.Scan(&key, &every, &keep, &wait); err != nil {
			return
		}
		period := lockd.Period{Every: every * time.Millisecond, Keep: keep * time.Millisecond, Wait: wait * time.Millisecond}
		if every == 0 {
			period.Key = key
		}
		fmt.Println(fire(client, period))
	}
}
