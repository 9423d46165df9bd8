// Repeats one request at one endpoint after another, until a node gives a final reply.
import {refreshAddresses} from "./addresses.mjs";
import {ArrivalMargin} from "./arrival.mjs";
import {CallAttempt, isUnsent, readReply} from "./attempt.mjs";
import {Alarm, pause, stopwatch} from "./clock.mjs";
import {describeFailure, failure, outage, withoutPassword} from "./errors.mjs";
import {Handshakes} from "./handshakes.mjs";
import {follow, isMajority, noteCluster} from "./identity.mjs";
import {FAILURE_PAUSE_MS, SILENCE_MS, attemptTimeout, delayAfterHandshake, nextAttemptDelay} from "./schedule.mjs";
import {send} from "./transport.mjs";

/** @import {Cluster} from "./cluster.mjs" */
/** @import {Extras, OnDial, Reply} from "./transport.mjs" */

/** @type {WeakSet<object>} the bodies that may have reached a node */
export const sentBodies = new WeakSet();

/**
 * Returns the JSON of the reply, with `ok`, the `age` of its attempt, and the id of its `cluster`. A refusal throws its code,
 * with the number of `attempts` that may have reached a node. After `limit` milliseconds, the code is "unavailable".
 * @type {(cluster: Cluster, path: string, body: any, limit: number, stop?: AbortSignal) => Promise<any>}
 */
export async function call(cluster, path, body, limit, stop) {
  const {reply, problem, error, attempts} = await new Call(cluster, {path, body, limit, stop}).run();
  // The errors are created here, because a stack has only ten frames, and should reach the program.
  if (!reply) throw stop?.reason ?? outage(problem, error);
  if (!reply.ok) throw Object.assign(failure(reply.error, reply.message), {attempts});
  return reply;
}

class Call {
  #cluster;
  #request;
  #stop; // follows the caller's signal, which would warn of many listeners
  #ref; // whether the call's timers keep the process alive
  #isDone; // whether it has a reply or is stopped
  /** @type {Alarm | undefined} the wait for the next attempt */
  #alarm;
  #elapsed = stopwatch();
  #arrival = new ArrivalMargin();
  #handshakes = new Handshakes();
  /** @type {Set<CallAttempt>} A slow attempt stays open, because hanging up would withdraw a wait. */
  #open = new Set();
  /** @type {Set<string>} the endpoints at which another cluster has replied to a request for a lease */
  #foreign = new Set();
  /** The attempts, and those of them that the cluster has surely not seen. */
  #count = {attempts: 0, unsent: 0};
  /** @type {{reply?: any, problem?: string, error?: unknown}} the first final reply, and the last failure */
  #outcome = {};

  /**
   * @param {Cluster} cluster
   * @param {{path: string, body: any, limit: number, stop?: AbortSignal}} request
   */
  constructor(cluster, request) {
    this.#cluster = cluster;
    this.#request = request;
    this.#stop = request.stop ? AbortSignal.any([request.stop]) : undefined;
    this.#stop?.addEventListener("abort", this.#finish);
    this.#isDone = Boolean(request.stop?.aborted);
    this.#ref = !(/** @type {Extras | undefined} */ (cluster.init))?.isDirect;
  }

  async run() {
    const cluster = this.#cluster;
    const {path, body, limit} = this.#request;
    // Reads and renewals do not disturb each other. Any other attempt takes the session away from the previous one.
    const mayOverlap = !body || path === "leases/renew";
    const timeout = attemptTimeout(cluster.ttl_ms, body?.poll_ms);
    const first = cluster.last ?? 0;
    const init = {...cluster.init};
    refreshAddresses(cluster.endpoints);
    let elapsed = 0;
    while (!this.#isDone && elapsed < limit) {
      const left = limit - elapsed;
      const number = ++this.#count.attempts;
      const attempt = new CallAttempt(cluster, {path, body, init, first, number, margin: this.#arrival.next(timeout, left)});
      attempt.ended = this.#receive(attempt, this.#send(attempt, mayOverlap));
      if (mayOverlap) cluster.unanswered = (cluster.unanswered ?? 0) + 1;
      await this.#waitFor(attempt, Math.min(left, nextAttemptDelay(cluster, {mayOverlap, timeout, number, elapsed})));
      if (this.#isDone) break;
      const handshake = this.#handshakes.last;
      if (handshake) await this.#waitFor(handshake.attempt, Math.min(limit - this.#elapsed(), delayAfterHandshake(timeout, handshake.age())));
      elapsed = this.#elapsed();
    }
    return this.#conclude();
  }

  /** @type {(attempt: CallAttempt, ms: number) => Promise<unknown>} */
  #waitFor(attempt, ms) {
    if (this.#isDone) return Promise.resolve();
    const alarm = new Alarm();
    this.#alarm = alarm;
    attempt.ended.then(() => alarm.ring());
    return alarm.wait(ms, this.#ref);
  }

  /** @type {(attempt: CallAttempt, mayOverlap: boolean) => Promise<Reply>} */
  #send(attempt, mayOverlap) {
    /** @type {OnDial} */
    const onDial = (socket) => mayOverlap && this.#handshakes.monitor(attempt, socket);
    const [oldest] = this.#open;
    if (oldest && oldest.age() > SILENCE_MS) oldest.controller.abort();
    this.#open.add(attempt);
    return (this.#cluster.send ?? send)(attempt.url, {onDial, ...attempt.init}, attempt.round);
  }

  /** @type {(attempt: CallAttempt, response: Promise<Reply>) => Promise<void>} */
  async #receive(attempt, response) {
    try {
      await this.#onResponse(attempt, await response);
    } catch (error) {
      if (!attempt.controller.signal.aborted) await this.#onFailure(attempt, error);
      attempt.controller.abort(); // The body may be unread.
    } finally {
      this.#open.delete(attempt);
    }
  }

  /** @type {(attempt: CallAttempt, response: Reply) => Promise<void>} Throws if the attempt has failed. */
  async #onResponse(attempt, response) {
    const {status, ok} = response;
    const nodeTime = Number(response.headers?.get("Lockd-Time"));
    const id = response.headers?.get("Lockd-Cluster") || undefined;
    noteCluster(this.#cluster, id);
    if (id && attempt.expectedId && id !== attempt.expectedId) await this.#onWrongCluster(id);
    if (id && this.#request.body?.lease) this.#checkClusterOfLease(attempt, id);
    if (nodeTime) this.#cluster.skew_ms = nodeTime - Date.now();
    if (status === 408) {
      const mayRetryAtOnce = this.#arrival.widen({margin: attempt.margin, age: attempt.age(), hasNodeTime: Boolean(nodeTime)});
      if (mayRetryAtOnce) return attempt.controller.abort(); // The body is unread.
    }
    const json = await readReply(response, Boolean(this.#request.body?.lease));
    if (status === 202 && attempt.number < this.#count.attempts) return; // A later attempt has taken over the wait.
    if (!id && [201, 400].includes(status)) this.#cluster.onUnnamed?.(withoutPassword(attempt.endpoint));
    this.#onReply(attempt, Object.assign({}, json, {ok, age: attempt.age, cluster: id}));
  }

  /** @param {string} id the cluster that has refused an attempt, which was meant for another */
  #onWrongCluster(id) {
    const {body} = this.#request;
    this.#count.unsent++;
    const mayBeQueued = Boolean(body?.wait_ms) && (sentBodies.has(body) || this.#count.attempts > this.#count.unsent);
    return follow(this.#cluster, id, mayBeQueued, call);
  }

  /**
   * Another cluster knows nothing of the lease, so its reply counts only if it has replaced ours at most endpoints.
   * @type {(attempt: CallAttempt, id: string) => void}
   */
  #checkClusterOfLease(attempt, id) {
    if (!this.#cluster.id || id === this.#cluster.id) return;
    this.#foreign.add(attempt.endpoint);
    if (!isMajority(this.#foreign.size, new Set(this.#cluster.endpoints).size)) throw new Error("the node belongs to another cluster");
  }

  /** @type {(attempt: CallAttempt, reply: object) => void} */
  #onReply(attempt, reply) {
    this.#outcome.reply ??= reply;
    Object.assign(this.#cluster, {last: attempt.index, heard: attempt.age, problem: undefined, unanswered: 0});
    if (this.#request.path === "leases/renew") this.#cluster.renewal_ms = attempt.age();
    this.#open.delete(attempt);
    this.#finish();
  }

  /** @type {(attempt: CallAttempt, error: unknown) => Promise<void>} */
  async #onFailure(attempt, error) {
    this.#outcome.error = error;
    if (isUnsent(error)) this.#count.unsent++;
    if (!this.#isDone) {
      this.#outcome.problem = describeFailure(attempt.endpoint, error);
      this.#cluster.problem = this.#outcome.problem;
    }
    if (this.#cluster.triesOnce) this.#finish();
    else await pause(FAILURE_PAUSE_MS, {ref: this.#ref});
  }

  #finish = () => {
    this.#isDone = true;
    this.#alarm?.ring();
  };

  #conclude() {
    this.#isDone = true;
    this.#stop?.removeEventListener("abort", this.#finish);
    for (const attempt of this.#open) attempt.controller.abort();
    const {body} = this.#request;
    const {attempts, unsent} = this.#count;
    if (body && attempts > unsent) sentBodies.add(body);
    return {attempts: attempts - unsent, ...this.#outcome};
  }
}
