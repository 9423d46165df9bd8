package lockd

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"lockd/internal/pb"
)

const (
	keepPeriods = 3
	// Schedulers can fire early. A call this close to the next period, and in the last tenth of its
	// own, belongs to the next one.
	earlyMax = 500 * time.Millisecond
)

var (
	intervalKey = regexp.MustCompile(`(?i)^(([0-9]{1,9}(\.[0-9]+)?m?s|[0-9]{1,5}(\.[0-9]+)?[mhdw])+|@?(hourly|daily|nightly|weekly|monthly))$`)
	markerInKey = regexp.MustCompile(`(?:^|/)(done/|failed/)`)
)

// A Period selects the run of a scheduled job. Set either Every, or Key and Keep.
type Period struct {
	Every time.Duration // the length of the periods, which are counted in UTC from the epoch
	Key   string        // a key of your own, such as the scheduled date; not an interval such as "24h"
	Keep  time.Duration // how long the cluster remembers that the period is done; at most 31 days
	Wait  time.Duration // how long to wait for another run; the default is Keep
}

// A Job does the work of the period with this key. Its context is cancelled if the lock is lost.
type Job func(ctx context.Context, lock *Lock, period string) error

// Once waits for the lock and calls job, unless a replica has already done the period. It reports
// whether it has called job. The error is nil only if the period is done.
//
// If job was called, an error is the job's own, or matches ErrLost if the lock or an outer one was
// lost, or the marker could not be written. Otherwise it matches ErrBusy if another run outlasts
// the wait, or ErrTooLate, or is another error of Lock.
//
// With Every, a call just before a period sleeps until its start, and belongs to it.
//
// The options may be Value, MaxHold and LockDelay. They do not apply to the period's marker.
func (c *Client) Once(ctx context.Context, name string, period Period, job Job, options ...Option) (ran bool, err error) {
	return c.runOnce(ctx, name, period, job, options, false)
}

// TryOnce is like Once, but returns ErrBusy instead of waiting for another run, so it does not take
// over if that run fails. It waits for the cluster for at most Config.Timeout. Wait must be zero.
func (c *Client) TryOnce(ctx context.Context, name string, period Period, job Job, options ...Option) (ran bool, err error) {
	if period.Wait != 0 {
		return false, fail(ErrInvalid, "TryOnce does not wait; remove Wait, or call Once")
	}
	return c.runOnce(ctx, name, period, job, options, true)
}

func (c *Client) runOnce(ctx context.Context, name string, period Period, job Job, options []Option, isTry bool) (bool, error) {
	start, now := c.clock(), time.Now()
	age, err := period.complete(now)
	if err != nil {
		return false, err
	}
	marker := name + "/done/" + period.Key
	if err := checkOnce(name, marker, options); err != nil {
		return false, err
	}
	c.warnOfKey(period.Key)
	pause(ctx, -age)
	var lock *Lock
	if isTry {
		lock, err = c.TryLock(ctx, name, options...)
	} else {
		wait, cancel := context.WithTimeout(ctx, period.Wait)
		defer cancel()
		lock, err = c.Lock(wait, name, options...)
	}
	if err != nil {
		return false, err
	}
	isUnused := true
	defer func() { lock.unlock(isUnused) }()

	mayWait := func() bool { return !isTry && lock.Err() == nil && c.clock()-start < period.Wait }
	clusterMs, err := c.probe(ctx, marker, mayWait)
	switch {
	case errors.Is(err, ErrBusy):
		return false, nil
	case err != nil:
		return false, err
	case age+c.clock()-start >= period.Keep:
		return false, fail(ErrTooLate, "the job did not run, because the marker %q may have expired during the wait; "+
			"use a longer Keep than %v", marker, period.Keep)
	}
	lag := time.Until(time.UnixMilli(clusterMs))
	for _, key := range period.recentKeys(now.Add(-age).UnixMilli(), clusterMs) {
		if _, err := c.probe(ctx, name+"/done/"+key, mayWait); errors.Is(err, ErrBusy) {
			return false, wrongClock(lag, name+"/done/"+key)
		} else if err != nil {
			return false, err
		}
	}
	if lock.Err() != nil {
		return false, fail(ErrUnavailable, "the job did not run, because lock %q was lost", name).because(lock.Err())
	}
	isUnused = false
	hasFailed := true
	defer func() { // It also runs after a panic.
		if hasFailed {
			c.markFailure(Detach(ctx), name, period)
		}
	}()
	jobErr := job(lock.newContext(ctx), lock, period.Key)
	if err = lock.Err(); err == nil {
		err = firstLoss(lock.outer) // That has cancelled the job too, and its own lock did not say so.
	}
	if jobErr != nil {
		return true, withLoss(jobErr, err)
	}
	if err == nil {
		hasFailed = false
		err = c.mark(Detach(ctx), lock, marker, period.Keep) // The work is done, even if ctx has ended.
	}
	if err != nil {
		return true, fail(ErrLost, "the job ran, but period %s is not marked as done and may run again: %s",
			period.Key, strings.TrimPrefix(err.Error(), "lockd: ")).because(err)
	}
	return true, nil
}

func wrongClock(lag time.Duration, marker string) error {
	side := "behind"
	if lag < 0 {
		side = "ahead of"
	}
	return fail(ErrTooLate, "the job did not run, because this host's clock is %.0f s %s the cluster's, by which the job "+
		"has just run (%q); synchronize the clocks", lag.Abs().Seconds(), side, marker)
}

// warnOfKey logs once for each suspect part of a key, because the rest changes with each period.
func (c *Client) warnOfKey(key string) {
	if found := markerInKey.FindStringSubmatch(key); found != nil {
		if _, hasWarned := c.warnedKeys.LoadOrStore(found[1], true); !hasWarned {
			awaitDone(c.config.warn("period key %q has the part %s, so lockctl jobs will show it under another job", key, found[1]))
		}
	}
}

// probe tries the marker in shared mode, and returns the leader's time of day. During an outage, it
// keeps trying while mayWait is true.
func (c *Client) probe(ctx context.Context, marker string, mayWait func() bool) (clusterMs int64, err error) {
	for {
		start := time.Now()
		probe, err := c.TryLock(ctx, marker, Shared)
		if err == nil {
			probe.Unlock()
			return probe.acquire.grant.Timestamp, nil
		}
		if !errors.Is(err, ErrUnavailable) || time.Since(start) < c.config.Timeout || !mayWait() { // A quota fails sooner.
			return 0, err
		}
	}
}

// mark writes the marker. During an outage, it keeps trying for as long as the lock is held.
func (c *Client) mark(ctx context.Context, lock *Lock, marker string, keep time.Duration) error {
	start := time.Now()
	err := c.touch(ctx, marker, AtLeast(keep))
	if !errors.Is(err, ErrUnavailable) || time.Since(start) < c.config.Timeout { // A quota fails sooner.
		return err
	}
	// This request must wait, because the try may still be granted and then given back.
	wait, cancel := context.WithTimeout(lock.newContext(ctx), c.config.TTL)
	defer cancel()
	mark, err := c.Lock(wait, marker, AtLeast(keep))
	if err == nil {
		mark.Unlock()
	}
	return err
}

// markFailure writes a marker that only operators read, so it ignores errors. The second lock makes
// it leave room in a quota for the marker of a later success.
func (c *Client) markFailure(ctx context.Context, name string, period Period) {
	reserve, err := c.TryLock(ctx, name+"/failed", Shared)
	if err != nil {
		return
	}
	defer reserve.Unlock()
	length := period.Every
	setDefault(&length, clamp((period.Keep/keepPeriods).Truncate(time.Millisecond), time.Millisecond, atLeastMax))
	_ = c.touch(ctx, name+"/failed/"+period.Key, AtLeast(length))
}

// touch tries a name and unlocks it.
func (c *Client) touch(ctx context.Context, name string, options ...Option) error {
	lock, err := c.TryLock(ctx, name, options...)
	if err == nil {
		lock.Unlock()
	}
	return err
}

// complete fills in the key and the defaults, and returns the time since the start of the period.
// That time is negative for an early call.
func (p *Period) complete(now time.Time) (age time.Duration, err error) {
	if (p.Every == 0) == (p.Key == "") {
		return 0, fail(ErrInvalid, "a Period needs either Every, or Key and Keep")
	}
	if isInterval := intervalKey.MatchString(p.Key); isInterval || strings.ContainsAny(p.Key, "$`%") {
		mistake := "an unexpanded variable or format (it has $, ` or %)"
		if isInterval {
			mistake = "an interval"
		}
		return 0, fail(ErrInvalid, "period key %q looks like %s; the job runs only once for each key, so pass one that "+
			"changes with each period, such as the date, or use Every", p.Key, mistake)
	}
	if p.Key == "" {
		if p.Every < 0 || p.Every > atLeastMax || p.Every%time.Millisecond != 0 {
			return 0, fail(ErrInvalid, "Every must be whole milliseconds, from 1ms to %v, not %v", atLeastMax, p.Every)
		}
		early := clamp((p.Every / 10).Truncate(time.Millisecond), 0, earlyMax)
		age = (time.Duration(now.UnixNano())+early)%p.Every - early
		p.Key = keyOf(now.Add(-age))
		setDefault(&p.Keep, clamp(keepPeriods*p.Every, 0, atLeastMax))
	}
	if least := clamp(p.Every, time.Millisecond, atLeastMax); p.Keep < least || p.Keep > atLeastMax {
		return 0, fail(ErrInvalid, "Keep must be from %v to %v, not %v", least, atLeastMax, p.Keep)
	}
	if p.Wait < 0 {
		return 0, fail(ErrInvalid, "Wait must not be negative, but is %v", p.Wait)
	}
	setDefault(&p.Wait, p.Keep)
	return age, nil
}

// recentKeys returns the periods whose markers must be probed too. There are none unless the clocks
// of this host and of the cluster differ by more than a marker lasts.
func (p *Period) recentKeys(startMs, clusterMs int64) []string {
	everyMs, keepMs := p.Every.Milliseconds(), p.Keep.Milliseconds()
	if everyMs == 0 || clusterMs == 0 {
		return nil
	}
	currentMs := clusterMs - clusterMs%everyMs
	if clusterMs-startMs < keepMs && startMs-(currentMs+everyMs) < keepMs {
		return nil
	}
	return []string{keyOf(time.UnixMilli(currentMs)), keyOf(time.UnixMilli(currentMs - everyMs))}
}

func keyOf(start time.Time) string {
	return strings.TrimSuffix(start.UTC().Format("2006-01-02T15:04:05.000"), ".000") + "Z"
}

func checkOnce(name, marker string, options []Option) error {
	request, err := newRequest(name, options)
	switch {
	case err != nil:
		return err
	case request.Mode != pb.LockMode_LOCK_MODE_EXCLUSIVE || len(request.Also) > 0 || request.AtLeastMs != 0:
		return fail(ErrInvalid, "Once takes one exclusive lock; remove the mode, Also and AtLeast")
	case len(marker) > nameBytesMax:
		return fail(ErrInvalid, "the marker (name and period) must have at most %d bytes, not %d", nameBytesMax, len(marker))
	}
	return nil
}
