// Decides by when an acquire must reach a node, and what follows if the node refuses it as late (status 408). It does no I/O.
//
// The kernel or a proxy can deliver an acquire after the next attempt has been served, or after the call has failed. So each
// attempt has a deadline in the header Lockd-Not-After. It is in the nodes' clock, which each reply shows in Lockd-Time.

const ARRIVAL_MS = 1000; // the least time that an acquire gets to reach a node

/** The time that the attempts of one call get to reach a node. */
export class ArrivalMargin {
  #slowness = 0; // how long a refused attempt has shown the way to a node to be, with a reserve

  /** @type {(timeout: number, left: number) => number} `left` is the rest of the call's time. Infinity means no deadline. */
  next(timeout, left) {
    const usual = Math.min(Math.max(timeout, ARRIVAL_MS), left);
    return Math.max(usual, this.#slowness);
  }

  /**
   * Handles the status 408. A reply without the nodes' time cannot correct our clock, so later attempts get no deadline.
   * Returns true if the retry needs no pause, because the clock has just been corrected. Fake timers would not end a pause.
   * @type {(refused: {margin: number, age: number, hasNodeTime: boolean}) => boolean}
   */
  widen({margin, age, hasNodeTime}) {
    const isFirst = this.#slowness === 0;
    this.#slowness = hasNodeTime ? 2 * Math.max(margin, age) : Infinity;
    return isFirst && hasNodeTime;
  }
}

/** @type {(now: number, margin: number, skewMs?: number) => string | undefined} Returns the value of Lockd-Not-After. */
export function notAfter(now, margin, skewMs = 0) {
  return margin < Infinity ? String(Math.ceil(now + skewMs + margin)) : undefined;
}
