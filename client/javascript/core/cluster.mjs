// The object that all modules share. It is a plain object, because a user of lockd.mjs writes it as a literal.

/** @import {Alarm} from "./clock.mjs" */
/** @import {Send} from "./transport.mjs" */

/**
 * @typedef {object} Settings
 * @property {string[]} endpoints
 * @property {number} ttl_ms
 * @property {number} [timeout_ms] how long a call waits for a reply, beyond the wait for a lock
 * @property {RequestInit} [init] the options of each `fetch`
 * @property {Send} [send] wraps the transport, for example to add an agent or credentials
 * @property {(id: string) => unknown} [onFollow] called when the client moves to a new cluster
 * @property {(endpoint: string) => unknown} [onUnnamed] called if a grant or the refusal of an invalid request names no cluster
 * @property {boolean} [triesOnce] if set, a call ends with its first attempt
 */

/**
 * What calls learn for later ones. Probes and background retries use a copy, so that they change none of it.
 * @typedef {object} State
 * @property {number} [last] the index of the endpoint that replied last, modulo their number
 * @property {() => number} [heard] the age of the last reply
 * @property {string} [problem] the last failure since that reply
 * @property {number} [unanswered] the attempts of reads and renewals since that reply
 * @property {number} [renewal_ms] how long the last renewal took
 * @property {number} [skew_ms] how far the nodes' clock is ahead of ours
 * @property {string} [id] the id of the cluster that the client belongs to
 * @property {() => number} [astray] the time for which only other clusters have replied
 * @property {Promise<any[]>} [probe] the cluster id probe that is in flight
 * @property {number} [holds] the number of locks that the client holds
 * @property {Map<string, Set<AbortController>>} [queues] the waiters for each set of locks
 * @property {{running: number, lastTurn: Promise<void>, alarm: Alarm}} [renewals] those in flight, and the queue of the others
 */

/** @typedef {Settings & State} Cluster */
/** @typedef {Pick<Cluster, "heard" | "astray">} Contact */
/** @typedef {Pick<Cluster, "id" | "probe" | "triesOnce" | "holds" | "onFollow"> & Contact} Identity */
/** @typedef {{wait_ms?: number, [member: string]: unknown}} LockRequest the members of an acquire in the HTTP API */
