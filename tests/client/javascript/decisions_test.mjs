// The decisions of client/javascript/core that need no I/O. Each row is a case.
import assert from "node:assert/strict";
import {EventEmitter} from "node:events";
import {readFileSync} from "node:fs";
import {test} from "node:test";
import {needsConfirmation} from "../../../client/javascript/core/acquire.mjs";
import {ArrivalMargin, notAfter} from "../../../client/javascript/core/arrival.mjs";
import {CallAttempt, isTemporary, isUnsent} from "../../../client/javascript/core/attempt.mjs";
import {call} from "../../../client/javascript/core/call.mjs";
import {Handshakes} from "../../../client/javascript/core/handshakes.mjs";
import {commonCluster, expectedCluster, isReplacement, mayLeaveCluster} from "../../../client/javascript/core/identity.mjs";
import {hold} from "../../../client/javascript/core/lease.mjs";
import {attemptTimeout, chooseEndpoint, delayAfterHandshake, nextAttemptDelay} from "../../../client/javascript/core/schedule.mjs";

const CLUSTER = {endpoints: ["http://a", "http://user:secret@b", "http://c"], ttl_ms: 10_000};

/** @type {(name: string, decide: (...input: any[]) => unknown, rows: unknown[][]) => void} A row ends with its result. */
function table(name, decide, rows) {
  test(name, () => {
    for (const row of rows) assert.deepEqual([...row.slice(0, -1), decide(...row.slice(0, -1))], row);
  });
}

/** @type {(ids: string) => ({cluster?: string} | undefined)[]} "-" is a dead endpoint, and "?" one that names no cluster. */
const replies = (ids) => [...ids].map((id) => (id === "-" ? undefined : {cluster: id === "?" ? undefined : id}));

table("the endpoints take turns, starting with the last that has replied", chooseEndpoint, [
  // endpoints, first, attempt
  [3, 0, 1, {index: 0, round: 1}],
  [3, 2, 1, {index: 2, round: 1}],
  [3, 2, 3, {index: 1, round: 1}],
  [3, 2, 4, {index: 2, round: 2}],
  [3, 7, 1, {index: 1, round: 1}],
  [1, 0, 5, {index: 0, round: 5}],
]);

table("an attempt gets two polls, or a fifth of the TTL up to 4 s", attemptTimeout, [
  [10_000, undefined, 2000],
  [3_600_000, undefined, 4000],
  [10_000, 3000, 6000],
]);

table("a silent attempt delays the next one", (state, call) => {
  return nextAttemptDelay({...CLUSTER, ...state}, {mayOverlap: true, timeout: 2000, number: 1, elapsed: 0, ...call});
}, [
  [{}, {mayOverlap: false}, 2000],
  [{triesOnce: true}, {}, Infinity],
  // The first attempt gets twice the time of the last renewal, within limits.
  [{}, {}, 500],
  [{renewal_ms: 400}, {}, 800],
  [{renewal_ms: 5000}, {}, 1000],
  // Later ones get a quarter of the call's age.
  [{renewal_ms: 400}, {number: 2, elapsed: 800}, 500],
  [{}, {number: 7, elapsed: 4000}, 1000],
  [{}, {number: 20, elapsed: 60_000}, 2000],
  // A crowd slows down.
  [{unanswered: 5}, {}, 500],
  [{unanswered: 16}, {}, 1600],
  [{unanswered: 100}, {}, 2000],
]);

table("a handshake extends the delay", delayAfterHandshake, [
  [2000, 0, 1200],
  [2000, 1200, 0],
]);

table("an acquire gets its timeout to arrive, but at least a second and at most the rest of the call", (timeout, left) => {
  return new ArrivalMargin().next(timeout, left);
}, [
  [2000, Infinity, 2000],
  [200, Infinity, 1000],
  [2000, 300, 300],
]);

table("a 408 widens the margin, and only the first with the nodes' time is retried at once", (...refusals) => {
  const arrival = new ArrivalMargin();
  const isAtOnce = refusals.map(([age, hasNodeTime]) => arrival.widen({margin: arrival.next(2000, 9000), age, hasNodeTime}));
  return {isAtOnce, margin: arrival.next(2000, 9000)};
}, [
  [[10, true], {isAtOnce: [true], margin: 4000}],
  [[7000, true], {isAtOnce: [true], margin: 14_000}],
  [[10, true], [10, true], {isAtOnce: [true, false], margin: 8000}],
  [[10, false], {isAtOnce: [false], margin: Infinity}],
  [[10, false], [10, true], {isAtOnce: [false, false], margin: Infinity}],
]);

table("the deadline is a whole number in the nodes' clock", notAfter, [
  // now, margin, skew
  [5000, 1000.5, undefined, "6001"],
  [5000, 1000, -3000, "3000"],
  [5000, Infinity, 0, undefined],
]);

table("a status is temporary [for a new request, for a lease]", (status) => [isTemporary(status, false), isTemporary(status, true)], [
  ...[408, 500, 503].map((status) => [status, [true, true]]),
  ...[404, 421, 429].map((status) => [status, [false, true]]),
  ...[200, 202, 400, 401, 403, 409, 410].map((status) => [status, [false, false]]),
]);

table("only a failure to connect proves that no node has the request", isUnsent, [
  [{code: "ECONNREFUSED"}, true],
  [{cause: {code: "ENOTFOUND"}}, true],
  [{cause: {code: "ECONNRESET"}}, false],
  [new Error("status 503"), false],
]);

table("a request names its cluster, unless it is a probe or has a lease", (path, body) => {
  return expectedCluster({...CLUSTER, id: "A"}, path, body);
}, [
  ["leases", {name: "x"}, "A"],
  ["locks/?name=x", undefined, "A"],
  ["leases/renew", {lease: "L"}, undefined],
  ["openapi.json", undefined, undefined],
]);

table("a new client takes the cluster that its endpoints name", (ids, seen) => commonCluster(CLUSTER.endpoints, replies(ids), seen), [
  ["AAA", undefined, "A"],
  ["-?A", undefined, "A"],
  ["-?-", undefined, undefined],
  ["---", "B", "B"],
]);

test("a new client refuses two clusters, and quotes no password", () => {
  const message = /: http:\/\/a is in cluster A, http:\/\/b is in cluster B; /;
  assert.throws(() => commonCluster(CLUSTER.endpoints, replies("AB-")), {code: "invalid", message});
  assert.throws(() => commonCluster(CLUSTER.endpoints, replies("AAA"), "B"), {code: "invalid"});
});

table("a holder never leaves its cluster, and a queued waiter only after a minute", mayLeaveCluster, [
  [{holds: 0, mayBeQueued: false, astrayMs: 0}, true],
  [{holds: 1, mayBeQueued: false, astrayMs: 3_600_000}, false],
  [{holds: 0, mayBeQueued: true, astrayMs: 60_000}, false],
  [{holds: 0, mayBeQueued: true, astrayMs: 60_001}, true],
]);

table("a new cluster needs most endpoints, or a minute without any other", (ids, astrayMs) => isReplacement("B", replies(ids), astrayMs), [
  ["BBB", 0, true],
  ["BB-", 0, true],
  ["B-", 0, false],
  ["B??", 60_000, false],
  ["B--", 60_001, true],
  ["BBA", 0, false],
  ["BBC", 60_001, false],
]);

table("a grant is renewed before the work, unless it is fresh and has the full TTL", (body, ttl_ms, age) => {
  return needsConfirmation(body, {ttl_ms, age: () => age}, 10_000);
}, [
  [{}, 10_000, 2499, false],
  [{}, 10_000, 2500, true],
  [{}, 9000, 0, true],
  [{confirm_within_ms: 10_000}, 10_000, 0, true],
]);

test("only the first handshake ends the other dials", () => {
  const handshakes = new Handshakes();
  const dial = () => {
    const attempt = new CallAttempt(CLUSTER, {path: "leases/renew", body: {lease: "L"}, first: 0, number: 1, margin: 0});
    const socket = new EventEmitter();
    handshakes.monitor(attempt, socket);
    return {attempt, complete: () => socket.emit("secureConnect")};
  };
  const early = [dial(), dial(), dial()];
  early[1].complete();
  const late = [dial(), dial()];
  late[0].complete();
  assert.deepEqual([...early, ...late].map(({attempt}) => attempt.controller.signal.aborted), [true, false, true, false, false]);
  assert.equal(handshakes.last?.attempt, late[0].attempt);
});

test("the modules import each other in no cycle, about which bundlers would warn", () => {
  /** @type {(path: string[]) => void} */
  const visit = (path) => {
    const source = readFileSync(new URL(`../../../client/javascript/core/${path.at(-1)}`, import.meta.url), "utf8");
    for (const [, name] of source.matchAll(/^(?:import|export) .* from "\.\/(.*)";$/gm)) {
      assert.ok(!path.includes(name), [...path, name].join(" -> "));
      visit([...path, name]);
    }
  };
  visit(["index.mjs"]);
});

/** @type {(reply: (url: string, init: any) => any) => any} Returns a cluster with a transport of its own. */
const scripted = (reply) => ({endpoints: ["http://a"], ttl_ms: 3_600_000, send: reply});
const granting = async () => Response.json({lease: "L", token: "1", ttl_ms: 3_600_000});

test("a refusal is created in `call`, so that its short stack reaches the program", async () => {
  const error = await call(scripted(async () => Response.json({error: "busy"}, {status: 409})), "leases", {}, 60_000).catch((each) => each);
  assert.match(error.stack.split("\n")[2], /^ +at call /);
});

test("a transport that throws at once ends the call", async () => {
  const cluster = scripted(() => {
    throw new RangeError("a bug");
  });
  await assert.rejects(call(cluster, "leases", {}, 2000), RangeError);
});

test("all attempts of a call have the same options, and `onDial`", async () => {
  /** @type {unknown[]} */
  const seen = [];
  const cluster = scripted(async (_, init) => {
    seen.push([init.headers.version, typeof init.onDial]);
    cluster.init = {headers: {Version: "2"}};
    return Response.json({}, {status: seen.length === 1 ? 503 : 200});
  });
  cluster.init = {headers: {Version: "1"}};
  await call(cluster, "leases", {}, 60_000);
  assert.deepEqual(seen, [["1", "function"], ["1", "function"]]);
});

test("`hold` reads its listeners once, and calls them unbound", async () => {
  /** @type {unknown[]} */
  const callers = [];
  const listeners = {
    isUnused() {
      callers.push(this);
      return false;
    },
  };
  const lock = await hold(scripted(granting), {name: "a"}, undefined, listeners);
  listeners.isUnused = () => assert.fail("a later listener was called");
  await lock.release();
  assert.deepEqual(callers, [undefined]);
});
