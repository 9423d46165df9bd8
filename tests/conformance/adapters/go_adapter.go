// The adapter for the Go client. Each request is a goroutine, and its context cancels the wait.
// `tests/client/go/run build` builds it.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"lockd"
)

var output = log.New(os.Stdout, "", 0)

type request struct {
	cancel   context.CancelFunc
	commands chan string
}

func main() {
	clients, requests := map[string]*lockd.Client{}, map[string]request{}
	output.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		for i, field := range fields {
			if field == "-" {
				fields[i] = ""
			}
		}
		switch verb, id := fields[0], fields[1]; verb {
		case "open":
			clients[id] = open(id, fields[2:])
		case "acquire":
			ctx, cancel := context.WithCancel(context.Background())
			requests[id] = request{cancel, make(chan string, 256)}
			go run(ctx, id, clients[fields[2]], fields[3:], requests[id].commands)
		case "cancel":
			requests[id].cancel()
		case "close":
			go func(client *lockd.Client) {
				if err := client.Close(); err != nil {
					log.Print(err)
				}
				output.Println("closed", id)
			}(clients[id])
			delete(clients, id)
		default:
			requests[id].commands <- verb
		}
	}
}

func number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func milliseconds(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

func open(id string, f []string) *lockd.Client {
	client, err := lockd.New(lockd.Config{Owner: id, Endpoints: strings.Split(f[0], ","), TTL: milliseconds(f[1]),
		Timeout: milliseconds(f[2]), CAFile: f[3], CertFile: f[4], KeyFile: f[5], TokenFile: f[6]})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func acquire(ctx context.Context, client *lockd.Client, f []string) (*lockd.Lock, error) {
	names, words, wait := strings.Split(f[0], ","), strings.Split(f[1], ":"), f[2]
	mode := map[string]lockd.Mode{"exclusive": lockd.Exclusive, "shared": lockd.Shared, "update": lockd.Update}[words[0]]
	if words[0] == "permits" {
		mode = lockd.Permits(number(words[1]), number(words[2]))
	}
	options := []lockd.Option{mode, lockd.Also(mode, names[1:]...)}
	if wait == "0" {
		return client.TryLock(ctx, names[0], options...)
	}
	if wait != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(wait))
		defer cancel()
	}
	return client.Lock(ctx, names[0], options...)
}

func reason(err error) string {
	switch {
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.Is(err, lockd.ErrBusy), errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(err, lockd.ErrDenied):
		return "denied"
	case errors.Is(err, lockd.ErrUnavailable):
		return "unavailable"
	}
	return "error"
}

func run(ctx context.Context, id string, client *lockd.Client, f []string, commands <-chan string) {
	lock, err := acquire(ctx, client, f)
	if err != nil {
		output.Println("failed", id, reason(err), fmt.Sprintf("%q", err))
		return
	}
	output.Println("granted", id, lock.Token())
	for lost := lock.Context().Done(); ; {
		select {
		case <-lost:
			lost = nil
			output.Println("lost", id)
		case command := <-commands:
			if command == "release" {
				output.Println("released", id, choose(lock.Unlock(), "ok"))
				return
			}
			output.Println("checked", id, choose(lock.Context().Err(), "held"))
		}
	}
}

func choose(err error, success string) string {
	if err != nil {
		return "lost"
	}
	return success
}
