// Command lockbench-go runs lockbench's uncontended workload through the Go client, and prints one
// JSON object. Each goroutine locks and unlocks its own 16 names in a closed loop.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"lockd"
)

const keysEach = 16

func main() {
	endpoints := flag.String("endpoints", "", "HOST:PORT,... of the nodes (default LOCKD_ENDPOINTS)")
	inFlight := flag.Int("in-flight", 64, "number of goroutines (1..65536)")
	connections := flag.Int("connections", 1, "number of clients that the goroutines share (1..in-flight)")
	seconds := flag.Int("seconds", 10, "how many seconds to measure (1..86400)")
	warmup := flag.Duration("warmup", time.Second, "how long to run the load before measuring")
	flag.Parse()
	if flag.NArg() > 0 || *inFlight > 65536 || *connections < 1 || *connections > *inFlight || *seconds < 1 || *seconds > 86400 {
		exit(2, "an argument is unknown or out of range; see --help")
	}
	var config lockd.Config
	if *endpoints != "" {
		config.Endpoints = []string{*endpoints}
	}
	clients := make([]*lockd.Client, *connections)
	for i := range clients {
		client, err := lockd.New(config)
		if err != nil {
			exit(2, err)
		}
		defer client.Close()
		clients[i] = client
		// Unlike Lock, TryLock gives up if the cluster is down.
		lock, err := client.TryLock(context.Background(), key(i, 0))
		if err != nil {
			exit(3, err)
		}
		lock.Unlock()
	}
	rate, err := measure(clients, *inFlight, *warmup, time.Duration(*seconds)*time.Second)
	if err != nil {
		exit(3, err)
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{"target": "lockd-go", "workload": "uncontended",
		"connections": *connections, "in_flight": *inFlight, "keys": *inFlight * keysEach, "seconds": *seconds,
		"cycles_per_s": rate})
}

func measure(clients []*lockd.Client, inFlight int, warmup, duration time.Duration) (float64, error) {
	var cycles atomic.Int64
	failed := make(chan error, inFlight)
	for i := 0; i < inFlight; i++ {
		go func(i int) { failed <- cycle(clients[i%len(clients)], i, &cycles) }(i)
	}
	time.Sleep(warmup)
	before, start := cycles.Load(), time.Now()
	select {
	case err := <-failed:
		return 0, err
	case <-time.After(duration):
	}
	count := cycles.Load() - before
	if count == 0 {
		return 0, fmt.Errorf("no cycle completed in %v", duration)
	}
	return float64(count) / time.Since(start).Seconds(), nil
}

// cycle runs until an error occurs, at the latest until the client is closed.
func cycle(client *lockd.Client, worker int, cycles *atomic.Int64) error {
	var names [keysEach]string
	for k := range names {
		names[k] = key(worker, k)
	}
	for k := 0; ; k = (k + 1) % keysEach {
		lock, err := client.Lock(context.Background(), names[k])
		if err == nil {
			err = lock.Unlock()
		}
		if err != nil {
			return err
		}
		cycles.Add(1)
	}
}

func key(worker, k int) string { return fmt.Sprintf("bench/%d/%d", os.Getpid(), worker*keysEach+k) }

func exit(status int, message any) {
	fmt.Fprintln(os.Stderr, "lockbench-go:", message)
	os.Exit(status)
}
