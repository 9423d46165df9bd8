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
	"sync"
	"sync/atomic"
	"time"

	"lockd"
)

var output = log.New(os.Stdout, "", 0)
var errWork = errors.New("the work has failed")

type request struct {
	id         string
	client     *lockd.Client
	names      []string
	mode, wait string
	options    map[string]string
	second     *request // of the option nested, hand-on or next-term
	cancel     context.CancelFunc
	commands   chan string
}

func main() {
	clients, requests := map[string]*lockd.Client{}, map[string]*request{}
	loads := map[string]*load{}
	output.Println("ready future mutex term-options")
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
			r := &request{id: id, client: clients[fields[2]], names: strings.Split(fields[3], ","), mode: fields[4],
				wait: fields[5], options: parseOptions(fields[7:]), cancel: cancel, commands: make(chan string, 256)}
			requests[id] = r
			if second := r.options["nested"] + r.options["hand-on"] + r.options["next-term"]; second != "" {
				r.second = &request{id: second, client: r.client, names: r.names, mode: r.mode, commands: make(chan string, 256)}
				requests[second] = r.second
			}
			go r.run(ctx)
		case "load":
			loads[id] = &load{request: request{id: id, client: clients[fields[2]], names: strings.Split(fields[5], ","),
				mode: fields[6], options: map[string]string{"max-hold": fields[7]}},
				operation: fields[3], size: int64(number(fields[4])), resumed: make(chan int, 1)}
			loads[id].start()
		case "resume":
			loads[id].resumed <- number(fields[2])
		case "exit":
			return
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

func parseOptions(fields []string) map[string]string {
	options := map[string]string{}
	for _, field := range fields {
		key, value, _ := strings.Cut(field, "=")
		options[key] = value
	}
	return options
}

func number(text string) int {
	if text == "" {
		return 0
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		log.Fatal(err)
	}
	return n
}

func milliseconds(text string) time.Duration { return time.Duration(number(text)) * time.Millisecond }

// logSlowly shows whether the client waits for its warnings before the program can exit.
func logSlowly(format string, args ...any) {
	time.Sleep(200 * time.Millisecond)
	log.Printf(format, args...)
}

func open(id string, f []string) *lockd.Client {
	client, err := lockd.New(lockd.Config{Owner: id, Endpoints: strings.Split(f[0], ","), TTL: milliseconds(f[1]),
		Timeout: milliseconds(f[2]), CAFile: f[3], CertFile: f[4], KeyFile: f[5], TokenFile: f[6],
		Grace: milliseconds(parseOptions(f[7:])["grace"]), Logf: logSlowly})
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func (r *request) times() []lockd.Option {
	return []lockd.Option{lockd.MaxHold(milliseconds(r.options["max-hold"])),
		lockd.AtLeast(milliseconds(r.options["at-least"])), lockd.LockDelay(milliseconds(r.options["lock-delay"]))}
}

func (r *request) lockOptions() []lockd.Option {
	words := strings.Split(r.mode, ":")
	mode := map[string]lockd.Mode{"exclusive": lockd.Exclusive, "shared": lockd.Shared, "update": lockd.Update}[words[0]]
	if words[0] == "permits" {
		mode = lockd.Permits(number(words[1]), number(words[2]))
	}
	return append(r.times(), mode, lockd.Also(mode, r.names[1:]...))
}

func (r *request) acquire(ctx context.Context) (*lockd.Lock, error) {
	client, names, wait, options := r.client, r.names, r.wait, r.lockOptions()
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
	case errors.Is(err, lockd.ErrDeadlock):
		return "deadlock"
	case errors.Is(err, lockd.ErrInvalid):
		return "invalid"
	case errors.Is(err, lockd.ErrDenied):
		return "denied"
	case errors.Is(err, lockd.ErrUnavailable):
		return "unavailable"
	}
	return "error"
}

func (r *request) fail(err error) {
	output.Println("failed", r.id, reason(err), fmt.Sprintf("%q", err))
}

func (r *request) run(ctx context.Context) {
	if r.options["exit"] != "" {
		defer os.Exit(0)
	}
	if form := r.options["form"]; form != "" && form != "handed-on" {
		r.runForm(ctx)
	} else if r.options["next-term"] != "" {
		r.campaign(ctx)
	} else if lock, err := r.acquire(ctx); err != nil {
		r.fail(err)
	} else if r.options["hand-on"] != "" {
		go r.guard(lock)
		r.second.run(lockd.Detach(lock.Context()))
	} else if form == "handed-on" {
		done := make(chan error)
		go func() { done <- r.guard(lock) }()
		<-done
	} else {
		r.guard(lock)
	}
}

func (r *request) runForm(ctx context.Context) {
	if r.wait != "" {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(r.wait))
		defer cancel()
	}
	var held *lockd.Lock
	work := func(_ context.Context, lock *lockd.Lock) error {
		held = lock
		r.work(lock)
		if r.options["end"] == "interrupt" || r.options["form"] == "election" {
			r.cancel()
		}
		if r.options["end"] != "" {
			return errWork
		}
		return nil
	}
	var err error
	switch name := r.names[0]; r.options["form"] {
	case "once":
		job := func(ctx context.Context, lock *lockd.Lock, _ string) error { return work(ctx, lock) }
		_, err = r.client.Once(ctx, name, lockd.Period{Key: "1", Keep: time.Hour}, job, r.times()...)
	case "election":
		if err = r.client.Election(name).Run(ctx, "", work); held != nil {
			err = held.Err()
		}
	default:
		err = r.client.Do(ctx, name, work, r.times()...)
	}
	if held == nil {
		r.fail(err)
	} else if errors.Is(err, lockd.ErrLost) {
		output.Println("released", r.id, "lost")
	} else {
		output.Println("released", r.id, "ok")
	}
}

func (r *request) campaign(ctx context.Context) {
	next := r
	err := r.client.Election(r.names[0]).Run(ctx, "", func(_ context.Context, lock *lockd.Lock) error {
		term := next
		next = r.second
		return term.guard(lock)
	})
	if err != nil {
		next.fail(err)
	}
}

// guard returns the result of Unlock.
func (r *request) guard(lock *lockd.Lock) error {
	r.work(lock)
	err := lock.Unlock()
	output.Println("released", r.id, choose(err, "ok"))
	return err
}

// work is the code under the lock.
func (r *request) work(lock *lockd.Lock) {
	output.Println("granted", r.id, lock.Token())
	if r.options["nested"] != "" {
		r.second.run(lock.Context())
	}
	for jeopardy, lost := lock.Jeopardy(), lock.Context().Done(); ; {
		select {
		case <-jeopardy:
			jeopardy = nil
			if lock.Err() == nil { // A loss closes the channel too, which is no warning.
				output.Println("jeopardy", r.id)
			}
		case <-lost:
			lost = nil
			output.Println("lost", r.id)
		case command := <-r.commands:
			if command == "release" {
				return
			}
			output.Println("checked", r.id, choose(lock.Context().Err(), "held"))
		}
	}
}

func choose(err error, success string) string {
	if err != nil {
		return "lost"
	}
	return success
}

const holdsInFlight = 256

// A load serves the commands load and resume. Each worker is a goroutine.
type load struct {
	request
	operation         string
	size              int64
	resumed           chan int
	started, finished atomic.Int64
	holds             sync.Map
	gate              sync.Mutex // guards passesLeft
	passesLeft        int
}

func (l *load) start() {
	workers := l.size
	if l.operation == "hold" {
		workers = holdsInFlight
	}
	for ; workers > 0; workers-- {
		go func() {
			if err := l.repeat(context.Background()); err != nil {
				l.fail(err)
			}
		}()
	}
}

func (l *load) repeat(ctx context.Context) (err error) {
	name, options := l.names[0], l.lockOptions()
	for round := 0; err == nil; round++ {
		switch l.operation {
		case "hold":
			return l.gather(ctx)
		case "guard":
			err = l.client.Do(ctx, name, l.pass, options...)
		case "election":
			err = l.client.Election(name).Run(ctx, "", l.pass)
		case "once":
			job := func(ctx context.Context, lock *lockd.Lock, _ string) error { return l.pass(ctx, lock) }
			_, err = l.client.Once(ctx, name, lockd.Period{Key: strconv.Itoa(round), Keep: time.Hour}, job)
		case "observe":
			err = l.client.Election(name).Observe(ctx, func(leader lockd.Leader) {
				if leader.Token != 0 {
					l.countOne()
				}
			})
		default:
			err = fmt.Errorf("unknown operation: %s", l.operation)
		}
	}
	return err
}

func (l *load) gather(ctx context.Context) error {
	for n := l.started.Add(1) - 1; n < l.size; n = l.started.Add(1) - 1 {
		numbered := l.request
		numbered.names = strings.Split(strings.ReplaceAll(strings.Join(l.names, ","), "#", fmt.Sprint(n)), ",")
		lock, err := numbered.acquire(ctx)
		if err != nil {
			return err
		}
		l.holds.Store(n, lock)
		l.countOne()
	}
	return nil
}

func (l *load) countOne() {
	if l.finished.Add(1)%l.size == 0 {
		output.Println("reached", l.id, l.size)
	}
}

func (l *load) pass(context.Context, *lockd.Lock) error {
	l.gate.Lock()
	defer l.gate.Unlock()
	if l.passesLeft == 0 {
		output.Println("reached", l.id, 1)
		l.passesLeft = <-l.resumed
	}
	l.passesLeft--
	return nil
}
