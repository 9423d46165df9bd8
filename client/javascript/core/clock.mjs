// Measures time on this machine, and waits.
import os from "node:os";
import {clearTimeout as stopTimer, setTimeout as startTimer} from "node:timers";
import {setTimeout as sleep} from "node:timers/promises";

let uptimeTickMs = 1000; // The uptime has whole seconds if /proc/uptime is hidden, as with systemd's ProcSubset=pid.
let lastReading = {steady: NaN, wall: NaN, uptime: NaN};

/** A clock that runs while the machine sleeps. Only on Linux is the uptime known to do so. */
function uptime() {
  if (process.platform !== "linux") return Date.now();
  const seconds = os.uptime();
  if (!Number.isInteger(seconds)) uptimeTickMs = 10;
  return 1000 * seconds;
}

function readClocks() {
  lastReading = {steady: performance.now(), wall: Date.now(), uptime: uptime()};
  return lastReading;
}

/** Counts milliseconds. The steady clock stops during sleep. The wall clock can be set, so it counts only within a tick of the uptime. */
export function stopwatch() {
  // The uptime comes from a file. A start can share a reading of the last millisecond, which only makes a lease end that much earlier.
  const age = performance.now() - lastReading.steady; // 0 if a test has frozen the clock
  const isRecent = age > 0 && age < 1 && Math.abs(Date.now() - lastReading.wall) <= 1;
  const start = isRecent ? lastReading : readClocks();
  return () => {
    const now = readClocks();
    const coarse = now.uptime - start.uptime;
    return Math.max(now.steady - start.steady, coarse - uptimeTickMs, Math.min(now.wall - start.wall, coarse + uptimeTickMs));
  };
}

/** @type {(ms: number, options: {signal?: AbortSignal, ref?: boolean}) => Promise<unknown>} Sleeps until `ms` pass or the signal aborts. */
export const pause = (ms, options) => sleep(Math.max(0, ms), null, options).catch(() => {});

/** A pause that is usually cut short. An abort of `pause` costs a signal and an error with its stack. */
export class Alarm {
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  #resolve = () => {};

  /** @type {(ms: number, ref?: boolean) => Promise<void>} Sleeps until `ms` pass or `ring` is called. */
  wait(ms, ref = true) {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#timer = startTimer(resolve, Math.max(0, ms));
      if (!ref) this.#timer.unref();
    });
  }

  ring() {
    stopTimer(this.#timer);
    this.#resolve();
  }
}
