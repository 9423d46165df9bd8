// Combines the events of a lock into spans: one for each request, with its wait and its hold.

/** @import {ExplainedLock, Owner, TimedEvent, Waiter} from "./api.js" */

/**
 * A time is undefined if that step has not happened, and -Infinity if it is older than the known events. `outcome`
 * is "released", "left", "converted", the reason of a lost hold, or undefined while the span continues. With
 * `isAtLeast`, the request may have been queued before `queued`.
 * @typedef {Owner & {mode: string, permits: number | null, acquire_id?: string, token?: string | null, queued?: number,
 *   granted?: number, ended?: number, outcome?: string, isAtLeast?: boolean}} Span
 */

/** @param {TimedEvent[]} events oldest first */
function spansOfEvents(events) {
  /** @type {Span[]} */
  const spans = [];
  /** @type {Map<string, Span>} */
  const open = new Map();
  for (const event of events) {
    const {session_id, acquire_id, owner_id, mode, permits, token, timestamp} = event;
    const key = `${session_id} ${acquire_id}`;
    const span = open.get(key) ?? {session_id, acquire_id, owner_id, mode, permits};
    if (!open.has(key)) spans.push(span);
    open.set(key, span);
    if (event.event === "queued") {
      span.queued = timestamp;
    } else if (event.event === "granted" || event.event === "converted") {
      Object.assign(span, {granted: timestamp, token});
      const converted = open.get(`${session_id} ${event.converts_acquire_id}`);
      if (converted) Object.assign(converted, {ended: timestamp, outcome: "converted"});
    } else {
      span[event.event === "left" ? "queued" : "granted"] ??= -Infinity;
      Object.assign(span, {ended: timestamp, outcome: event.reason ?? event.event, token});
      open.delete(key);
    }
  }
  return spans;
}

/** Returns the span of a request in the queue. @param {Waiter} waiter @param {Span[]} spans */
export function spanOfWaiter({session_id, acquire_id}, spans) {
  return spans.find((span) => span.session_id === session_id && span.acquire_id === acquire_id && span.ended === undefined);
}

/**
 * Returns the spans, oldest first. Current holders and waiters are included even if their events are too old.
 * @param {ExplainedLock} lock
 * @param {TimedEvent[]} events newest first
 * @param {number} now
 * @returns {Span[]}
 */
export function spansOf(lock, events, now) {
  const spans = spansOfEvents([...events].reverse());
  const holds = lock.holders
    .filter(({state, token}) => (state === "held" || state === "revoked") && !spans.some((span) => span.token === token))
    .map((hold) => ({...hold, granted: hold.timestamp}));
  // `waiting_ms` counts cluster time, which stands still during an outage, so it is only a lower bound.
  const waits = lock.queue
    .filter((waiter) => !spanOfWaiter(waiter, spans))
    .map((waiter) => ({...waiter, queued: now - waiter.waiting_ms, isAtLeast: true}));
  return [...holds, ...waits, ...spans];
}
