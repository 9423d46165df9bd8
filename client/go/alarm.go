package lockd

import "time"

// An alarm notifies a channel when the time of the last call of set has passed.
type alarm struct {
	set           func(wait time.Duration)
	close         func()
	countsSuspend bool // Otherwise it stands still while the machine is suspended, as Go's timers do.
}

func newTimerAlarm(wake chan<- struct{}) alarm {
	timer := time.AfterFunc(0, func() { notify(wake) })
	return alarm{set: func(wait time.Duration) { timer.Reset(wait) }, close: func() { timer.Stop() }}
}
