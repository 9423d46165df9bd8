// Reads the node's JSON. Strings from users are in the escaped form (names.js), and times are wall-clock ms.

/**
 * @typedef {{session_id: string, owner_id: string}} Owner
 * @typedef {Owner & {mode: string, permits: number | null, of: number | null}} Claim
 * @typedef {Claim & {token: string | null, timestamp: number, expiration_time: number, value: string | null,
 *   state: "held" | "reserved" | "delayed" | "revoked", is_lock_delay?: true}} Hold
 * @typedef {Claim & {position: number, acquire_id: string, waiting_ms: number, is_convert: boolean, is_absent: boolean,
 *   blocked_by: Owner & {position: number | null, token: string | null, mode: string} | null}} Waiter
 * @typedef {{lock_id: string, status: "free" | "held" | "delayed", holds: number, holders: Hold[], waiters: number,
 *   previous: string, permits_in_use: number | null, restore_delay_until?: number}} Lock
 * @typedef {Lock & {queue: Waiter[]}} ExplainedLock
 * @typedef {Owner & {event: string, lock_id: string, token: string | null, mode: string, permits: number | null,
 *   reason: string | null}} LockEvent
 * @typedef {LockEvent & {timestamp: number, acquire_id: string, converts_acquire_id: string}} TimedEvent
 * @typedef {{events: TimedEvent[], since: number | null, is_complete: boolean}} Timeline
 * @typedef {{name: string, locks: number, waiters: number, lock: Lock | null}} FolderEntry
 * @typedef {Owner & {ttl_ms: number, grace_ms: number, remaining_ms: number, holds: number, waiters: number,
 *   principal: string | null, address: string | null, tls: boolean}} Session
 * @typedef {{timestamp: number} & Record<string, number | null>} Sample
 * @typedef {{node_id: string, role: string, client_address: string | null, peer_address: string,
 *   alive: boolean | null}} Member
 * @typedef {{node_id: string, role: string, leader_id: string | null, cluster_name: string, version: string,
 *   term: number, locks: number, waiters: number, sessions: number, rss_bytes: number, disk_free_bytes: number,
 *   members: Member[], notices: string[], problems: {message: string, unusable: boolean}[]}} NodeStatus
 * @typedef {{period: string, timestamp: number, owner_id: string}} JobRun
 * @typedef {{lock_id: string, state: "done" | "running" | "missing" | "lost" | "failed", last_success: JobRun | null,
 *   last_failure: JobRun | null, deadline: number | null, running: Omit<JobRun, "period"> | null}} Job
 * @typedef {{node: NodeStatus, followers: {node_id: string, lag_entries: number}[], contended: Lock[],
 *   contended_error: string | null, lost: (LockEvent & {timestamp: number})[],
 *   delayed_locks: number, jobs: {listed: Job[], counts: Record<Job["state"], number>, is_complete: boolean},
 *   longest_holds: (Owner & {lock_id: string, timestamp: number, waiters: number})[]}} Overview
 *
 * @typedef {{now: number, age_ms: number | null}} Stamp
 * @typedef {Stamp & {has_more: boolean, is_complete: boolean}} Page
 * @typedef {Page & {entries: FolderEntry[], locks: number, waiters: number}} Folder
 * @typedef {Stamp & {samples: Sample[], interval_ms: number, span_ms: number}} Charts
 * @typedef {{
 *   "overview": Overview,
 *   "data/charts": Charts,
 *   "data/lock": Stamp & {lock: ExplainedLock, timeline: Timeline},
 *   "data/locks": Folder,
 *   "data/sessions": Page & {sessions: Session[], count: number},
 * }} Responses
 * @typedef {Record<string, string | undefined>} Parameters
 */

export class RequestError extends Error {
  /** @param {number} status the HTTP status, or 0 if there was no usable response @param {string} message */
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

// The first request has no timeout, because the browser may be asking the user for an access token.
let hasAccess = false;

/**
 * @template {keyof Responses} Path
 * @param {Path} path
 * @param {Parameters} [parameters]
 * @returns {Promise<Responses[Path]>}
 */
export async function get(path, parameters = {}) {
  // fetch() refuses URLs with a user name, which location.href may have.
  const url = new URL(path, location.origin + location.pathname);
  for (const [key, value] of Object.entries(parameters)) {
    if (value) url.searchParams.set(key, value);
  }
  const timeoutMs = path === "overview" ? 5000 : 60000;
  try {
    const response = await fetch(url, hasAccess ? {signal: AbortSignal.timeout(timeoutMs)} : {});
    hasAccess = response.status !== 401;
    if (response.ok) return await response.json();
    // The error pages of proxies are HTML.
    const isText = response.headers.get("Content-Type")?.startsWith("text/plain");
    throw new RequestError(response.status, isText ? (await response.text()).trim() : response.statusText);
  } catch (error) {
    if (error instanceof RequestError) throw error;
    throw new RequestError(0, error instanceof SyntaxError ? "The response is not from lockd." : "");
  }
}

/**
 * Returns null if the policy denies the request.
 * @template T
 * @param {Promise<T>} request
 */
export async function unlessDenied(request) {
  try {
    return await request;
  } catch (error) {
    if (error instanceof RequestError && error.status === 403) return null;
    throw error;
  }
}
