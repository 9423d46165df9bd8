package lockd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"lockd/internal/pb"
)

const testMarker = "job/done/p"

var testPeriod = Period{Key: "p", Keep: time.Hour}

type onceResult struct {
	ran bool
	err error
}

func startOnce(client *Client, period Period, work func(context.Context) error, options ...Option) <-chan onceResult {
	result := make(chan onceResult, 1)
	go func() {
		wasCalled := false
		ran, err := client.Once(background, "job", period, func(ctx context.Context, _ *Lock, key string) error {
			wasCalled = key == period.Key
			return work(ctx)
		}, options...)
		if ran != wasCalled {
			err = errors.New("the result does not match the call of the job")
		}
		result <- onceResult{ran, err}
	}()
	return result
}

func expectOnce(t *testing.T, results <-chan onceResult, ran bool, kinds ...error) {
	t.Helper()
	result := receive(t, results)
	if expect(t, result.err, kinds...); result.ran != ran {
		t.Fatal("ran is", result.ran)
	}
}

func succeed(context.Context) error { return nil }

func TestOnceRefusesAKeyThatWouldNeverChange(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("../../tests/once/period_keys.txt")
	expect(t, err)
	client := newFakeNode(t, usual).client
	for _, line := range strings.Split(strings.TrimSpace(string(table)), "\n") {
		row := strings.Fields(line)
		if row[0] == "#" {
			continue
		}
		result := startOnce(client, Period{Key: row[0], Keep: time.Hour}, succeed)
		if row[1] == "accepted" {
			expectOnce(t, result, true)
		} else {
			expectText(t, receive(t, result).err, ErrInvalid, row[1])
		}
	}
}

func TestOnceRunsWithOneWarningIfTheKeyHasThePartOfAMarker(t *testing.T) {
	t.Parallel()
	for key, text := range map[string]string{"done/1": "another job", "a/failed/1": "another job", "undone/1": ""} {
		client := newFakeNode(t, usual).client
		warnings := countWarnings(client, text)
		for i := 0; i < 2; i++ {
			expectOnce(t, startOnce(client, Period{Key: key, Keep: time.Hour}, succeed), true)
		}
		if count := warnings.Load(); count > 1 || (count == 0) != (text == "") {
			t.Errorf("%q has caused %d warnings", key, count)
		}
	}
}

func TestOnceWaitersTakeOverUntilThePeriodIsDone(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 1)
	client, started, end := nodes.client(), make(chan bool), make(chan error)
	first := startOnce(client, testPeriod, func(context.Context) error { close(started); return <-end })
	receive(t, started)
	second := startOnce(client, testPeriod, succeed)
	nodes.awaitWaiters("job", 1)
	third := startOnce(client, testPeriod, succeed)
	nodes.awaitWaiters("job", 2)
	await(t, "a short wait reports the other run", func() bool {
		return errors.Is(receive(t, startOnce(client, Period{Key: "p", Keep: time.Hour, Wait: time.Second / 4}, nil)).err, ErrBusy)
	})
	end <- io.EOF
	expectOnce(t, first, true, io.EOF)
	expectOnce(t, second, true)
	expectOnce(t, third, false)
	expectOnce(t, startOnce(client, Period{Key: "q", Keep: time.Hour}, succeed), true)
	nodes.lockctl("unlock", testMarker, "--now")
	expectOnce(t, startOnce(client, testPeriod, succeed), true)
}

func TestOnceMarksWithoutHoldOptionsEvenIfItsContextHasEnded(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	job := func(context.Context, *Lock, string) error { cancel(); return nil }
	expect(t, errorOf(node.client.Once(ctx, "job", testPeriod, job, Value("v"), LockDelay(time.Second))))
	requests := received[*pb.AcquireRequest](t, node, 3)
	for i, want := range []*pb.AcquireRequest{
		{Name: []byte("job"), Mode: pb.LockMode_LOCK_MODE_EXCLUSIVE, WaitMs: -1, Value: []byte("v"), LockDelayMs: 1000},
		{Name: []byte(testMarker), Mode: pb.LockMode_LOCK_MODE_SHARED},
		{Name: []byte(testMarker), Mode: pb.LockMode_LOCK_MODE_EXCLUSIVE, AtLeastMs: 3_600_000},
	} {
		if want.Mutation = requests[i].Mutation; !proto.Equal(requests[i], want) {
			t.Errorf("got %v, want %v", requests[i], want)
		}
	}
}

func TestOnceReportsARunWithoutAMarker(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	lose := func(ctx context.Context) error { node.suspend(node.client.config.TTL); <-ctx.Done(); return nil }
	expectOnce(t, startOnce(node.client, testPeriod, lose), true, ErrLost)
	for _, request := range received[*pb.AcquireRequest](t, node, 4)[2:] { // These mark the failure.
		if string(request.Name) == testMarker {
			t.Error("the period was marked as done after the loss")
		}
	}
	limit := &pb.AcquireReply{Result: pb.AcquireResult_ACQUIRE_RESULT_LIMIT}
	node.setScript(replies[*pb.AcquireRequest](nil, nil, limit, nil, limit))
	expectOnce(t, startOnce(node.client, testPeriod, succeed), true, ErrLost, ErrUnavailable)
	expectOnce(t, startOnce(node.client, testPeriod, succeed), false, ErrUnavailable) // The probe fails.
}

func TestOnceDoesNotMarkAJobThatTheLossOfAnOuterLockHasStopped(t *testing.T) {
	t.Parallel()
	for _, result := range []error{nil, context.Canceled} {
		client := newCluster(t, 1).client()
		outer := hold(t, client, "outer")
		_, err := client.Once(outer.Context(), "job", testPeriod, func(ctx context.Context, _ *Lock, _ string) error {
			client.mu.Lock()
			client.session.onMarks(&pb.HoldMarks{RevokedAcquireIds: []uint64{outer.acquire.id}})
			client.mu.Unlock()
			<-ctx.Done()
			return result
		})
		expect(t, err, ErrLost)
		ran, err := client.Once(background, "job", testPeriod, func(context.Context, *Lock, string) error { return nil })
		if expect(t, err); !ran {
			t.Error("the period was marked as done")
		}
		expect(t, outer.Unlock(), ErrLost)
	}
}

func TestOnceDoesNotRunAfterALongWait(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	node.setScript(func(request proto.Message) proto.Message {
		if _, ok := request.(*pb.AcquireRequest); ok {
			node.asleep.Store(int64(time.Minute))
		}
		return nil
	})
	expectOnce(t, startOnce(node.client, Period{Key: "p", Keep: time.Minute}, succeed), false, ErrTooLate)
}

func TestOnceChecksItsArgumentsFirst(t *testing.T) {
	t.Parallel()
	client := newFakeNode(t, always[*pb.ClientHello](silence)).client
	for _, period := range []Period{{}, {Key: "p"}, {Every: 5}, {Every: -time.Hour}, {Every: time.Hour, Key: "p"},
		{Every: time.Hour, Keep: time.Minute}, {Every: time.Hour, Wait: -1}, {Key: "p", Keep: atLeastMax + 1},
		{Key: strings.Repeat("p", 1020), Keep: time.Hour}} {
		expectOnce(t, startOnce(client, period, nil), false, ErrInvalid)
	}
	expect(t, errorOf(client.TryOnce(background, "job", Period{Every: time.Hour, Wait: time.Hour}, nil)), ErrInvalid)
	for _, option := range []Option{Shared, Permits(1, 2), Also(Exclusive, "b"), AtLeast(time.Hour)} {
		expectOnce(t, startOnce(client, testPeriod, nil, option), false, ErrInvalid)
	}
}

func TestPeriodsFollowTheSharedTable(t *testing.T) {
	table, err := os.ReadFile("../../tests/once/periods.txt")
	expect(t, err)
	for _, line := range strings.Split(strings.TrimSpace(string(table)), "\n") {
		if strings.HasPrefix(line, "#") {
			continue
		}
		var every, now, sleep, keep int64
		var key string
		expect(t, errorOf(fmt.Sscan(line, &every, &now, &key, &sleep, &keep)))
		got := Period{Every: time.Duration(every) * time.Millisecond}
		age, err := got.complete(time.UnixMilli(now).In(time.FixedZone("", 1800)))
		expect(t, err)
		if got.Key != key || clamp(-age, 0, time.Hour).Milliseconds() != sleep || got.Keep.Milliseconds() != keep {
			t.Errorf("got %v at the age of %v, want %s", got, age, line)
		}
	}
}
