package lockd

import (
	"testing"
	"time"

	"lockd/internal/pb"
)

func TestAnAlarmRingsAtOnceAndAfterItsLastSetting(t *testing.T) {
	t.Parallel()
	ofSystem := func(wake chan<- struct{}) alarm { return newAlarm(wake, func(run func()) { go run() }) }
	for _, create := range []func(chan<- struct{}) alarm{ofSystem, newTimerAlarm} {
		wake := make(chan struct{}, 1)
		alarm := create(wake)
		receive(t, wake)
		for _, wait := range []time.Duration{-time.Second, 0, time.Millisecond} {
			alarm.set(time.Hour)
			alarm.set(wait)
			receive(t, wake)
		}
		alarm.close()
	}
}

func TestARequestEndsTheRestOfTheSupervisor(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, usual)
	c := node.client
	lock := hold(t, c, "a")
	await(t, "the supervisor rests, if it can", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.isResting || !c.isQuiet() {
			return !c.alarm.countsSuspend
		}
		c.session.ping(c.link)
		if c.flush(); c.alarmAt > c.clock()+pollMax {
			t.Error("a silent node would be noticed late")
		}
		return true
	})
	expect(t, lock.Unlock())
}

func TestARefusedPingIsNotRepeatedAtOnce(t *testing.T) {
	t.Parallel()
	node := newFakeNode(t, always[*pb.PingRequest](&pb.Error{Code: pb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED}))
	node.client.config.Grace = 2 * testTimeout
	started := time.Now()
	hold(t, node.client, "a")
	if received[*pb.PingRequest](t, node, 10); time.Since(started) < node.client.config.pingInterval()+4*pollMax {
		t.Error("ten pings have taken only", time.Since(started))
	}
}
