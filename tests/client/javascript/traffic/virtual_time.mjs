// Replaces the clocks and timers of the process, so that minutes pass at once and every run has the same timing.
import {syncBuiltinESMExports} from "node:module";
import os from "node:os";
import callbackTimers from "node:timers";
import timers from "node:timers/promises";

/** @typedef {{due: number, run: () => void, ref: boolean, unref: () => void}} Timer */

export const EPOCH_MS = 1_800_000_000_000;
const SETTLE_CYCLES = 5; // of the event loop, between two timers. The client yields one for each eight acquires.

export class VirtualTime {
  now = 0;
  /** @type {Set<Timer>} */
  #timers = new Set();

  install() {
    Date.now = () => EPOCH_MS + this.now;
    os.uptime = () => this.now / 1000;
    Object.defineProperty(performance, "now", {value: () => this.now, configurable: true});
    const withCallbacks = {
      setTimeout: (/** @type {() => void} */ run, /** @type {number} */ ms) => this.#add(run, ms, true),
      clearTimeout: (/** @type {Timer} */ timer) => this.#timers.delete(timer),
    };
    Object.assign(globalThis, withCallbacks);
    Object.assign(callbackTimers, withCallbacks);
    Object.assign(timers, {setTimeout: this.sleep.bind(this)});
    syncBuiltinESMExports();
  }

  /** @type {(ms: number, value?: unknown, options?: {signal?: AbortSignal | null, ref?: boolean}) => Promise<unknown>} */
  sleep(ms, value, {signal, ref = true} = {}) {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = () => {
        this.#timers.delete(timer);
        reject(signal?.reason);
      };
      const finish = () => {
        signal?.removeEventListener("abort", abort);
        resolve(value);
      };
      const timer = this.#add(finish, ms, ref);
      signal?.addEventListener("abort", abort);
    });
  }

  /**
   * Runs the timers until none is left. Calls `onIdle` whenever none of them would keep a process alive.
   * @type {(onIdle: () => void) => Promise<void>}
   */
  async run(onIdle) {
    for (;;) {
      for (let cycle = 0; cycle < SETTLE_CYCLES; cycle++) await timers.setImmediate();
      const pending = [...this.#timers].sort((a, b) => a.due - b.due);
      if (!pending.some(({ref}) => ref)) onIdle();
      if (pending.length === 0) return;
      this.#timers.delete(pending[0]);
      this.now = pending[0].due;
      pending[0].run();
    }
  }

  /** @type {(run: () => void, ms: number, ref: boolean) => Timer} */
  #add(run, ms, ref) {
    const timer = {due: this.now + (ms >= 1 ? Math.ceil(ms) : 1), run, ref, unref: () => void (timer.ref = false)};
    this.#timers.add(timer);
    return timer;
  }
}
