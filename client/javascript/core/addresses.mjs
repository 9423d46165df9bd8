// Remembers the addresses of host names, so that a holder keeps its lock while look-ups fail or stall.
import dns from "node:dns";
import {pause, stopwatch} from "./clock.mjs";
import {failure} from "./errors.mjs";

/** @typedef {{addresses: dns.LookupAddress[], age: () => number, error?: unknown, pending?: Promise<unknown>}} Host */

const LOOKUP_MS = 150; // how long an attempt waits for a look-up, if the name has had addresses before
const REFRESH_MS = 30_000; // between the look-ups of a name that no attempt needs yet
const CHECK_MS = 1000; // between the checks whether such a look-up is due

/** @type {Map<string, Host>} */
const hosts = new Map();
/** @type {WeakMap<string[], number>} for each list of endpoints, the time of its last check */
const checks = new WeakMap();

/** @type {(name: string) => dns.LookupAddress[]} */
export const knownAddresses = (name) => hosts.get(name)?.addresses ?? [];

/** @type {(url: string) => string | undefined} Returns the host of a URL, unless it is an address. */
export function nameIn(url) {
  const hostname = URL.canParse(url) ? new URL(url).hostname : "";
  return /^[\d.]*$|^\[/.test(hostname) ? undefined : hostname;
}

/** @type {(name: string, host: Host) => Promise<void>} */
async function askResolver(name, host) {
  const options = /** @type {const} */ ({all: true, hints: process.platform === "win32" ? 0 : dns.ADDRCONFIG});
  host.age = stopwatch();
  try {
    host.addresses = await new Promise((resolve, reject) => {
      dns.lookup(name, options, (error, addresses) => (error ? reject(error) : resolve(addresses)));
    });
    host.error = undefined;
  } catch (error) {
    host.error = error;
  }
  host.pending = undefined;
}

/**
 * Looks up a name. If it has had addresses before, they stand in for a look-up that fails, or that waits for the resolver
 * or for libuv's thread pool. The result is then stale.
 * @type {(name: string) => Promise<Host & {isStale: boolean}>}
 */
export async function lookUp(name) {
  const host = hosts.get(name) ?? {addresses: [], age: stopwatch()};
  hosts.set(name, host);
  host.pending ??= askResolver(name, host);
  if (host.addresses.length === 0) await host.pending;
  else await Promise.race([host.pending, pause(LOOKUP_MS - host.age(), {ref: false})]);
  return {...host, isStale: host.addresses.length > 0 && Boolean(host.pending ?? host.error)};
}

/** @type {(name: string, options: dns.LookupOptions, done: (...result: any[]) => void) => void} */
export function lookUpForSocket(name, {all, family}, done) {
  lookUp(name).then(({addresses, error}) => {
    const usable = addresses.filter((each) => !family || each.family === family);
    if (usable.length === 0) done(error ?? failure("ENOTFOUND", `${name} has no IPv${family} address`));
    else done(null, all ? usable : usable[0].address, usable[0].family);
  });
}

/** @type {(endpoints: string[]) => void} During a failover, it may be too late to learn the addresses of the other nodes. */
export function refreshAddresses(endpoints) {
  const now = performance.now();
  if (now - (checks.get(endpoints) ?? -Infinity) < CHECK_MS) return;
  checks.set(endpoints, now);
  for (const name of endpoints.map(nameIn)) {
    if (name && (hosts.get(name)?.age() ?? Infinity) > REFRESH_MS) lookUp(name);
  }
}
