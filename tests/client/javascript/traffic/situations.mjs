// The situations of traffic_test.mjs. Each has a recording of the same name.

/** @import {Recorder, Script} from "./recorder.mjs" */
/** @typedef {(request?: object, workMs?: number) => Promise<unknown>} Work holds a lock for some time */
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
const LIMITED = {status: 429, json: {error: "limit", message: "limit"}};

/** @type {Record<string, Situation>} */
export const SITUATIONS = {
  healthy: {
    nodes: "abc",
    script: () => ({}),
    settings: () => ({init: {headers: {"X-Caller": "shop"}}}),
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
  reused_address: {
    nodes: "abc",
    script: ({node, now}) => now > 1000 && (node === "a" ? {cluster: "B"} : now < 2400 && DOWN),
    program: (work, {time}) => work().then(() => time.sleep(2000)).then(() => work()),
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
  limited_poll: {
    nodes: "a",
    script: ({now}) => (now < 1000 ? WAITING : now < 4000 && LIMITED),
    program: (work) => work({wait_ms: 2500}),
  },
  release_in_an_outage: {
    nodes: "ab",
    script: ({path, now}) => path === "leases/release" && now < 17_000 && SILENT,
    settings: ({send}) => ({send, timeout_ms: 3000}),
    program: (work) => work(),
  },
};
