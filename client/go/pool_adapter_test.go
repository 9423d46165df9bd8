package lockd

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"time"

	"lockd/internal/pb"
)

// A poolAdapter lets the cases that all languages share drive a pool. tests/client/pool/README.md
// describes its lines.
type poolAdapter struct {
	pool  *connectionPool
	out   *bufio.Writer
	links []*link // by id
	used  *link
}

func servePool() {
	a := &poolAdapter{out: bufio.NewWriter(os.Stdout)}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		a.handle(time.Duration(must(strconv.Atoi(words[0])))*time.Microsecond, words[1], words[2:])
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (a *poolAdapter) handle(now time.Duration, command string, words []string) {
	number := func(i int) int { return must(strconv.Atoi(words[i])) }
	decode := func(i int) frame {
		return must(newFrameReader(hex.NewDecoder(strings.NewReader(words[i]))).next())
	}
	switch command {
	case "new":
		ttl, grace := time.Duration(number(1))*time.Millisecond, time.Duration(number(2))*time.Millisecond
		config := Config{Endpoints: strings.Split(words[0], ","), TTL: ttl, Grace: grace}
		a.pool, a.links = newConnectionPool(&config, rand.New(rand.NewSource(int64(number(3)))), a), nil
	case "step":
		a.step(now)
	case "errors":
		fmt.Println("errors", a.pool.book.describeErrors())
	case "wanted":
		fmt.Println("wanted", a.pool.sparesWanted())
	case "search", "take-back":
		if command == "take-back" {
			a.links[a.idOf(a.used)] = a.pool.takeBack(a.used, now)
		}
		var hint *pb.LeaderHint
		if len(words) > 0 {
			hint = &pb.LeaderHint{NodeId: uint64(number(0)), ClientAddress: []byte(strings.TrimPrefix(words[1], "-"))}
		}
		a.pool.search(hint, now)
	case "silent":
		a.pool.searchBeside(now)
	case "settle":
		a.pool.settle(a.used, now)
	case "served":
		a.used.isAccepted, a.used.roundTrip = true, min(a.used.roundTrip, time.Duration(number(0))*time.Microsecond)
		a.pool.onServed()
		a.pool.onMembers(decode(1).message.(*pb.StatusReply), now)
	case "budget":
		a.pool.setBudget(number(0))
	case "credentials":
		a.pool.onNewCredentials(now)
	case "replace-used":
		a.pool.replaceUsed(now)
	case "replace":
		a.pool.replace(a.links[number(0)])
	case "connected":
		a.pool.onConnected(a.links[number(0)], now)
	case "handshake":
		a.pool.onHandshake(a.links[number(0)], number(1) == 1, now)
	case "frame":
		a.pool.onFrame(a.links[number(0)], decode(1), now)
	case "closed":
		a.pool.onFailure(a.links[number(0)], "closed", failureTransient, now)
	default:
		panic("unknown command " + command)
	}
}

func (a *poolAdapter) step(now time.Duration) {
	if now >= a.pool.dueAt {
		found, err := a.pool.step(now)
		switch {
		case found != nil:
			a.used = found
			fmt.Fprintln(a.out, "use", a.idOf(found))
		case a.pool.mayFollow(err):
			a.pool.forgetCluster(now)
			fmt.Fprintln(a.out, "follow")
		case err != nil:
			a.pool.giveUp(now)
			fmt.Fprintln(a.out, "fail", err)
		}
	}
	if a.pool.dueAt == never {
		fmt.Fprintln(a.out, "due never")
	} else {
		fmt.Fprintln(a.out, "due", (a.pool.dueAt + time.Microsecond - 1).Microseconds())
	}
	if err := a.out.Flush(); err != nil {
		panic(err)
	}
}

func (a *poolAdapter) idOf(l *link) int {
	id := len(a.links) - 1
	for a.links[id] != l {
		id--
	}
	return id
}

func (a *poolAdapter) startDial(l *link) {
	a.links = append(a.links, l)
	fmt.Fprintln(a.out, "dial", a.idOf(l), l.address.endpoint)
}

func (a *poolAdapter) sendPoll(l *link)  { fmt.Fprintln(a.out, "poll", a.idOf(l)) }
func (a *poolAdapter) closeLink(l *link) { fmt.Fprintln(a.out, "close", a.idOf(l)) }

func (a *poolAdapter) warn(format string, args ...any) {
	fmt.Fprintln(a.out, "warn", fmt.Sprintf(format, args...))
}
