// Holds back a crowd of acquires or renewals, so that the renewals of holders stay on time.
import {setImmediate} from "node:timers/promises";
import {Alarm, pause, stopwatch} from "./clock.mjs";

/** @import {Cluster, LockRequest} from "./cluster.mjs" */

const WAITERS_MAX = 32; // for one lock at the cluster. The polls of hundreds would leave no time for the holder's renewals.
const BATCH = 8; // the acquires and polls that start in one cycle of the event loop
const RENEWALS_MAX = 128; // in flight. Each needs a connection, and hundreds of TLS handshakes at once can outlast the leases.
const TIMER_MS_MAX = 2 ** 31 - 1;

const nextCycle = setImmediate; // A test may replace it later, and a fake that never fires would stop every acquire.
let paced = 0;
let lastBatch = Promise.resolve();

/** Spreads requests over cycles of the event loop, so that a renewal need not wait for all of them. */
export function pace() {
  paced++;
  if (paced % BATCH === 0) lastBatch = lastBatch.then(() => nextCycle());
  return lastBatch;
}

/** @param {Set<AbortController>} queue */
function admitFirstWaiters(queue) {
  let admitted = 0;
  for (const turn of queue) {
    turn.abort("it is its turn");
    admitted++;
    if (admitted === WAITERS_MAX) return;
  }
}

/**
 * Runs `request` when few enough earlier ones wait for the same locks, or when `wait_ms` has passed or `cancel` aborts.
 * @type {<T>(cluster: Cluster, locks: LockRequest, cancel: AbortSignal | undefined, request: () => Promise<T>) => Promise<T>}
 */
export async function inTurn(cluster, {locks, name, mode, permits, of, wait_ms}, cancel, request) {
  if (!wait_ms) return request();
  cluster.queues ??= new Map();
  const key = JSON.stringify([cluster.endpoints, locks, name, mode, permits, of]);
  const queue = cluster.queues.get(key) ?? new Set();
  const turn = new AbortController();
  queue.add(turn);
  cluster.queues.set(key, queue);
  try {
    if (queue.size > WAITERS_MAX) {
      const signal = AbortSignal.any([turn.signal, cancel ?? turn.signal]);
      await pause(wait_ms < 0 ? TIMER_MS_MAX : Math.min(wait_ms, TIMER_MS_MAX), {signal});
    }
    return await request();
  } finally {
    queue.delete(turn);
    if (queue.size === 0) cluster.queues.delete(key);
    admitFirstWaiters(queue);
  }
}

/**
 * Runs `renew` when few enough earlier renewals are in flight. A distant cluster may need more, so it waits at most a quarter of the TTL.
 * @type {<T>(cluster: Cluster, renew: () => Promise<T>) => Promise<T>}
 */
export async function renewInTurn(cluster, renew) {
  cluster.renewals ??= {running: 0, lastTurn: Promise.resolve(), alarm: new Alarm()};
  const {renewals} = cluster;
  const waited = stopwatch();
  const patience = () => cluster.ttl_ms / 4 - waited();
  renewals.lastTurn = renewals.lastTurn.then(async () => {
    while (renewals.running >= RENEWALS_MAX && patience() > 0) await renewals.alarm.wait(patience());
    renewals.running++;
  });
  await renewals.lastTurn;
  try {
    return await renew();
  } finally {
    renewals.running--;
    renewals.alarm.ring();
  }
}
