// Measures time on this machine, and waits.
import os from "node:os";
import {setTimeout as sleep} from "node:timers/promises";

let uptimeTickMs = 1000; // The uptime has whole seconds if /proc/uptime is hidden, as with systemd's ProcSubset=pid.

/** A clock that runs while the machine sleeps. Only on Linux is the uptime known to do so. */
function uptime() {
  if (process.platform !== "linux") return Date.now();
  const seconds = os.uptime();
  if (!Number.isInteger(seconds)) uptimeTickMs = 10;
  return 1000 * seconds;
}

/** Counts milliseconds. The steady clock stops during sleep. The wall clock can be set, so it counts only within a tick of the uptime. */
export function stopwatch(steady = performance.now(), wall = Date.now(), start = uptime()) {
  return () => {
    const coarse = uptime() - start;
    return Math.max(performance.now() - steady, coarse - uptimeTickMs, Math.min(Date.now() - wall, coarse + uptimeTickMs));
  };
}

/** @type {(ms: number, options: {signal?: AbortSignal, ref?: boolean}) => Promise<unknown>} Sleeps until `ms` pass or the signal aborts. */
export const pause = (ms, options) => sleep(Math.max(0, ms), null, options).catch(() => {});
