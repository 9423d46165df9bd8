// The situations of traffic_test.mjs. Each has a recording of the same name.

/** @import {Behaviour, Recorder, Script} from "./recorder.mjs" */
/** @typedef {(request?: object, workMs?: number, cancel?: AbortSignal) => Promise<unknown>} Work holds a lock for some time */
/**
 * @typedef {object} Situation
 * @property {string} nodes a letter for each endpoint
 * @property {Script} script
 * @property {(work: Work, recorder: Recorder) => Promise<unknown>} program
 * @property {(recorder: Recorder) => object} [settings] further members of the cluster
 */

const SILENT = {after: 3_600_000};
const DOWN = {after: 1, error: "ECONNREFUSED"};
const NO_LEADER = {status: 503, json: {message: "no leader"}};
const WAITING = {after: 2000, status: 202, json: {waiting: true}};
/** @type {(status: number, error: string, message?: string) => Behaviour} */
const refusal = (status, error, message = error) => ({status, json: {error, message}});

/** @type {Record<string, Situation>} */
export const SITUATIONS = {
  healthy: {
    nodes: "abc",
    script: () => ({}),
    settings: () => ({init: {headers: {"X-Caller": "shop"}}}),
    program: (work) => work({}, 6000),
  },
  silent_node: {
    nodes: "abc",
    script: ({node, now}) => (node === "a" || (node === "b" && now > 1000)) && SILENT,
    program: (work) => work({}, 6000),
  },
  silent_cluster: {
    nodes: "abc",
    script: ({now}) => now > 1000 && now < 13_000 && SILENT,
    program: (work) => work({}, 20_000),
  },
  failover: {
    nodes: "abc",
    script: ({node, now}) => now > 1000 && (node === "a" ? DOWN : now < 3200 && NO_LEADER),
    program: (work) => work({}, 6000),
  },
  failover_of_a_wait: {
    nodes: "ab",
    script: ({node, path, now}) => path === "leases" && now < 9000 && (node === "a" && now > 2000 ? {...WAITING, after: 5000} : WAITING),
    program: (work) => work({wait_ms: 30_000}),
  },
  wrong_clock: {
    nodes: "a",
    script: () => ({skew: 3_600_000}),
    program: (work) => work().then(() => work()),
  },
  slow_path: {
    nodes: "a",
    script: ({path}) => path === "leases" && {after: 1500},
    settings: () => ({ttl_ms: 4000, timeout_ms: 20_000}),
    program: (work) => work(),
  },
  proxy_replies_408: {
    nodes: "a",
    script: ({now}) => now < 200 && {status: 408, skew: null},
    program: (work) => work(),
  },
  two_clusters: {
    nodes: "abc",
    script: ({node}) => node === "c" && {cluster: "B", after: 200},
    program: (work) => work(),
  },
  reused_address: {
    nodes: "abc",
    script: ({node, now}) => now > 1000 && (node === "a" ? {cluster: "B"} : now < 2400 && DOWN),
    program: (work, {time}) => work().then(() => time.sleep(2000)).then(() => work()),
  },
  restore: {
    nodes: "abc",
    script: ({path, now}) => now > 1000 && {cluster: "B", ...(path !== "leases" && now < 2800 && refusal(410, "lost"))},
    program: (work) => work({}, 6000).catch(() => work()),
  },
  restore_during_a_wait: {
    nodes: "ab",
    script({path, now}) {
      if (now < 1000) return path === "leases" && WAITING;
      return {cluster: "B", after: path === "leases" && now < 68_000 ? 3900 : 10};
    },
    program: (work) => work({wait_ms: -1}),
  },
  slow_handshake: {
    nodes: "abc",
    script: ({node, path}) => path === "leases/renew" && {handshake: node === "b" ? 700 : 3000, after: 1500},
    program: (work) => work({}, 5400),
  },
  cancelled_wait: {
    nodes: "ab",
    script: ({node, path, body}) => path === "leases" && node === "a" && body.wait_ms === -1 && WAITING,
    program(work, {time}) {
      const cancel = new AbortController();
      time.sleep(3000).then(() => cancel.abort(Object.assign(new Error("by the caller"), {code: "cancelled"})));
      return work({wait_ms: -1, lock_delay_ms: 5000}, 0, cancel.signal);
    },
  },
  older_cluster: {
    nodes: "a",
    script({body}) {
      const unknown = ["confirm_within_ms", "poll_ms"].find((member) => member in body);
      return unknown ? refusal(400, "invalid", `unknown member ${unknown}`) : body.lease && {json: {ttl_ms: 60_000}};
    },
    settings: () => ({ttl_ms: 60_000}),
    program: (work) => work({wait_ms: -1}),
  },
  limited_poll: {
    nodes: "a",
    script: ({now}) => (now < 1000 ? WAITING : now < 4000 && refusal(429, "limit")),
    program: (work) => work({wait_ms: 2500}),
  },
  maximum_hold: {
    nodes: "a",
    script: ({body, now}) => !body.lost && {json: {lease: "L", token: "7", previous: "released", ttl_ms: 4000 - now}},
    program: (work) => work({max_hold_ms: 4000}, 20_000),
  },
  release_in_an_outage: {
    nodes: "ab",
    script: ({path, now}) => path === "leases/release" && now < 17_000 && SILENT,
    settings: ({send}) => ({send, timeout_ms: 3000}),
    program: (work) => work(),
  },
};
