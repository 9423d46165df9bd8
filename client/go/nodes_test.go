package lockd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// The tests wait for conditions, and never assert on elapsed time.
const testTimeout = time.Minute

var (
	programs   = os.Getenv("LOCKD_BIN")
	background = context.Background()
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "pool-adapter" {
		servePool()
		return
	}
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "LOCKD_") {
			os.Unsetenv(name)
		}
	}
	status := m.Run()
	if status == 0 && !eventually(func() bool { return clientGoroutines() == "" }) {
		fmt.Println("FAIL: goroutines have outlived their clients:\n" + clientGoroutines())
		status = 1
	}
	os.Exit(status)
}

// clientGoroutines returns the stacks of the goroutines that a client has started.
func clientGoroutines() (stacks string) {
	buffer := make([]byte, 4<<20)
	for _, stack := range strings.Split(string(buffer[:runtime.Stack(buffer, true)]), "\n\n") {
		_, creator, _ := strings.Cut(stack, "created by ")
		if strings.HasPrefix(creator, "context.") || strings.HasPrefix(creator, "lockd.") && !strings.Contains(creator, "_test.go") {
			stacks += stack + "\n\n"
		}
	}
	return stacks
}

func eventually(isSo func() bool) bool {
	for end := time.Now().Add(testTimeout); !isSo(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

func await(t *testing.T, what string, isSo func() bool) {
	t.Helper()
	if !eventually(isSo) {
		t.Fatalf("timed out waiting until %s", what)
	}
}

func receive[T any](t *testing.T, values <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-values:
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting for a channel")
	}
	return value
}

// expect fails unless err matches all kinds, or is nil if there are none.
func expect(t *testing.T, err error, kinds ...error) {
	t.Helper()
	if len(kinds) == 0 && err != nil {
		t.Fatal(err)
	}
	for _, kind := range kinds {
		if !errors.Is(err, kind) {
			t.Fatalf("got %v, which is not %v", err, kind)
		}
	}
}

func expectText(t *testing.T, err error, kind error, text string) {
	t.Helper()
	if expect(t, err, kind); !strings.Contains(err.Error(), text) {
		t.Fatalf("got %q, which lacks %q", err, text)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func newClient(t *testing.T, config Config) *Client {
	t.Helper()
	if config.TTL == 0 {
		config.TTL = 3 * testTimeout // An expiry must not pass for cleaning up.
	}
	if config.Timeout == 0 {
		config.Timeout = testTimeout
	}
	client, err := New(config)
	expect(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

// hold takes a lock until the end of the test.
func hold(t *testing.T, client *Client, name string, options ...Option) *Lock {
	t.Helper()
	ctx, cancel := context.WithTimeout(background, testTimeout)
	defer cancel()
	lock, err := client.Lock(ctx, name, options...)
	expect(t, err)
	t.Cleanup(func() { lock.Unlock() })
	return lock
}

// start takes and releases a lock in the background.
func start(ctx context.Context, client *Client, name string) <-chan error {
	result := make(chan error, 1)
	go func() { result <- client.Do(ctx, name, func(context.Context, *Lock) error { return nil }) }()
	return result
}

// freeAddress returns a port below the ephemeral range. As in the Python tests, a UDP socket
// reserves its number.
func freeAddress(t *testing.T) string {
	for random := rand.New(rand.NewSource(time.Now().UnixNano())); ; {
		address := fmt.Sprintf("127.0.0.1:%d", 8000+random.Intn(2000))
		if reservation, err := net.ListenPacket("udp", address); err == nil {
			t.Cleanup(func() { reservation.Close() })
			if listener, err := net.Listen("tcp", address); err == nil {
				listener.Close()
				return address
			}
		}
	}
}

// A cluster has real nodes on loopback.
type cluster struct {
	t         *testing.T
	folder    string
	endpoints []string
	nodes     []*exec.Cmd
}

func newCluster(t *testing.T, size int, flags ...string) *cluster {
	if programs == "" {
		t.Fatal("set LOCKD_BIN to the absolute path of the folder with lockd and lockctl")
	}
	c := &cluster{t: t, folder: t.TempDir()}
	var peers []string
	for i := 0; i < size; i++ {
		c.endpoints = append(c.endpoints, freeAddress(t))
		peers = append(peers, fmt.Sprintf("%d=%s", i+1, freeAddress(t)))
	}
	for i, peer := range peers {
		node := exec.Command(filepath.Join(programs, "lockd"), append(flags, fmt.Sprint("--node-id=", i+1),
			fmt.Sprint("--data-dir=", i), "--client-listen="+c.endpoints[i], "--peer-listen="+peer[2:],
			"--peers="+strings.Join(peers, ","), "--segment-bytes=1MiB")...)
		node.Dir = c.folder
		expect(t, node.Start())
		t.Cleanup(func() {
			node.Process.Kill()
			node.Wait()
		})
		c.nodes = append(c.nodes, node)
	}
	return c
}

func (c *cluster) client() *Client { return newClient(c.t, Config{Endpoints: c.endpoints}) }

func (c *cluster) lockctl(words ...string) []byte {
	c.t.Helper()
	flags := []string{"--timeout=60s", "--endpoints=" + strings.Join(c.endpoints, ",")}
	output, err := exec.Command(filepath.Join(programs, "lockctl"), append(flags, words...)...).Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		c.t.Fatalf("lockctl %v: %s", words, exit.Stderr)
	}
	expect(c.t, err)
	return output
}

func (c *cluster) list(words ...string) (records []map[string]any) {
	c.t.Helper()
	expect(c.t, json.Unmarshal(c.lockctl(append(words, "--json")...), &records))
	return records
}

func (c *cluster) awaitWaiters(name string, count int) {
	c.t.Helper()
	await(c.t, "the requests are queued", func() bool {
		var lock struct{ Waiters json.Number }
		expect(c.t, json.Unmarshal(c.lockctl("get", name, "--json"), &lock))
		return lock.Waiters.String() == fmt.Sprint(count)
	})
}

func (c *cluster) killLeader(client *Client) {
	await(c.t, "the client has a leader", func() bool {
		client.mu.Lock()
		defer client.mu.Unlock()
		for i, address := range c.endpoints {
			if client.link != nil && client.link.address.endpoint == address {
				return c.nodes[i].Process.Kill() == nil
			}
		}
		return false
	})
}
