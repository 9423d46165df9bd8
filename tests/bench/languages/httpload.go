// Httpload generates HTTP load for compare.py, on keep-alive connections.
//
// With --target lockd or etcd, each connection locks and unlocks a name of its own, and the program prints the rate as
// JSON. With --target waiters, each connection waits for a lock of lockd that another client holds, until stdin closes.
// Any unexpected response ends the program with status 1.
//
// It writes its requests by hand, because net/http's client would use more CPU time than the server that it measures.
package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

type connection struct {
	socket  net.Conn
	reader  *bufio.Reader
	host    string
	name    string // unique among all runs
	request []byte
	body    bytes.Buffer
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func dial(host string) *connection {
	socket, err := net.DialTimeout("tcp", host, 30*time.Second)
	check(err)
	random := make([]byte, 16)
	_, err = rand.Read(random)
	check(err)
	return &connection{socket: socket, reader: bufio.NewReader(socket), host: host, name: hex.EncodeToString(random)}
}

// post sends a request, and leaves the body of the response in c.body.
func (c *connection) post(path, body string, wantedStatus int) {
	c.request = fmt.Appendf(c.request[:0],
		"POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, c.host, len(body), body)
	_, err := c.socket.Write(c.request)
	check(err)
	response, err := http.ReadResponse(c.reader, nil)
	check(err)
	c.body.Reset()
	_, err = c.body.ReadFrom(response.Body)
	check(err)
	if response.StatusCode != wantedStatus {
		log.Fatalf("%s%s: %s: %s", c.host, path, response.Status, &c.body)
	}
}

// field returns a string member of the last response. The members that it is used for contain no escapes.
func (c *connection) field(name string) string {
	_, rest, found := bytes.Cut(c.body.Bytes(), []byte(`"`+name+`":`))
	parts := bytes.SplitN(rest, []byte(`"`), 3)
	if !found || len(parts) < 3 {
		log.Fatalf("%s: no string %q in %s", c.host, name, &c.body)
	}
	return string(parts[1])
}

func lockdCycle(c *connection, number int) {
	c.post("/v1/leases", fmt.Sprintf(`{"name":"%s","ttl_ms":10000,"secret":"%s%d"}`, c.name, c.name, number), 201)
	c.post("/v1/leases/release", `{"lease":"`+c.field("lease")+`"}`, 200)
}

// The leases outlast the benchmark, so etcd is not charged for ending them.
func etcdCycle(c *connection, _ int) {
	c.post("/v3/lease/grant", `{"TTL":3600}`, 200)
	name := base64.StdEncoding.EncodeToString([]byte(c.name))
	c.post("/v3/lock/lock", `{"name":"`+name+`","lease":"`+c.field("ID")+`"}`, 200)
	c.post("/v3/lock/unlock", `{"key":"`+c.field("key")+`"}`, 200)
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func measure(connections []*connection, cycle func(*connection, int), warmup, duration time.Duration) {
	var cycles atomic.Int64
	var isOver atomic.Bool
	var running sync.WaitGroup
	for _, c := range connections {
		running.Add(1)
		go func(c *connection) {
			defer running.Done()
			for number := 0; !isOver.Load(); number++ {
				cycle(c, number)
				cycles.Add(1)
			}
		}(c)
	}
	time.Sleep(warmup)
	started, cyclesBefore, cpuBefore := time.Now(), cycles.Load(), cpuSeconds()
	time.Sleep(duration)
	elapsed := time.Since(started).Seconds()
	fmt.Printf(`{"cycles_per_s":%.1f,"client_cores":%.3f}`+"\n",
		float64(cycles.Load()-cyclesBefore)/elapsed, (cpuSeconds()-cpuBefore)/elapsed)
	isOver.Store(true)
	running.Wait()
}

// A node closes a connection that stays silent, so each request follows its dial at once.
func wait(hosts []string, count int, name string) {
	for i := 0; i < count; i++ {
		go func(c *connection) {
			c.post("/v1/leases", fmt.Sprintf(`{"name":%q,"ttl_ms":10000,"wait_ms":300000}`, name), 201)
			log.Fatalf("%s was granted, but another client should hold it", name)
		}(dial(hosts[i%len(hosts)]))
		time.Sleep(200 * time.Microsecond)
	}
	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
}

func main() {
	target := flag.String("target", "lockd", "lockd, etcd or waiters")
	endpoints := flag.String("endpoints", "", "HOST:PORT,...; the connections are spread evenly")
	inFlight := flag.Int("in-flight", 64, "number of connections")
	seconds := flag.Float64("seconds", 2, "how long to measure")
	warmup := flag.Duration("warmup", 300*time.Millisecond, "how long to run the load before measuring")
	name := flag.String("name", "busy", "the lock that waiters wait for")
	flag.Parse()
	log.SetFlags(0)
	log.SetPrefix("httpload: ")
	cycle := map[string]func(*connection, int){"lockd": lockdCycle, "etcd": etcdCycle}[*target]
	if *endpoints == "" || *inFlight < 1 || *seconds <= 0 || (cycle == nil && *target != "waiters") {
		flag.Usage()
		os.Exit(2)
	}

	hosts := strings.Split(*endpoints, ",")
	if cycle == nil {
		wait(hosts, *inFlight, *name)
		return
	}
	connections := make([]*connection, *inFlight)
	for i := range connections {
		connections[i] = dial(hosts[i%len(hosts)])
	}
	measure(connections, cycle, *warmup, time.Duration(*seconds*float64(time.Second)))
}
