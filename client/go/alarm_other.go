//go:build !linux

package lockd

func newAlarm(wake chan<- struct{}, _ func(run func())) alarm { return newTimerAlarm(wake) }
