// Decides which endpoint gets the next attempt of a call, and how long the pause between attempts is. It does no I/O.
//
//   failed attempt     |--x  FAILURE_PAUSE_MS  |-- next attempt
//   silent attempt     |------------------------------------- stays open
//                         nextAttemptDelay     |-- next attempt

/** @import {Cluster} from "./cluster.mjs" */

export const CONFIRM_MS = 10_000; // how long a caller that vanishes during its wait can block the lock
export const FAILURE_PAUSE_MS = 100; // between an attempt that has failed and the next one
export const SILENCE_MS = 300_000; // how long a silent attempt stays open. An unlimited wait would otherwise collect connections.
const OVERLAP_MS = 500; // Behind a load balancer, several attempts in a row can reach one frozen node.
const CONNECT_MS = 100; // Each overlapping attempt opens a connection. A TLS handshake can take this long on a busy machine.
const REACHED = 0.6; // The part of an attempt's timeout that follows a handshake. The node may be cut off from the others.

/**
 * The endpoints take turns, starting with the one at `first`. A round tries each once. Attempts and rounds count from 1.
 * @type {(count: number, first: number, number: number) => {index: number, round: number}}
 */
export function chooseEndpoint(count, first, number) {
  return {index: (first + number - 1) % count, round: Math.ceil(number / count)};
}

/** @type {(ttlMs: number, pollMs?: number) => number} Returns the longest time that an attempt has before the next one starts. */
export function attemptTimeout(ttlMs, pollMs) {
  return pollMs ? 2 * pollMs : Math.min(ttlMs / 5, 0.4 * CONFIRM_MS);
}

/**
 * Returns how long a silent attempt delays the next one. `elapsed` is the age of the call.
 * @type {(cluster: Cluster, call: {mayOverlap: boolean, timeout: number, number: number, elapsed: number}) => number}
 */
export function nextAttemptDelay({triesOnce, renewal_ms = 0, unanswered = 0}, {mayOverlap, timeout, number, elapsed}) {
  if (triesOnce) return Infinity;
  if (!mayOverlap) return timeout;
  const usual = number === 1 ? 2 * Math.min(renewal_ms, OVERLAP_MS) : elapsed / 4;
  return Math.min(timeout, Math.max(OVERLAP_MS, usual, unanswered * CONNECT_MS));
}

/** @type {(timeout: number, handshakeAge: number) => number} A node that has just completed a handshake replies once it has a leader. */
export const delayAfterHandshake = (timeout, handshakeAge) => REACHED * timeout - handshakeAge;
