// Remembers the addresses of host names.
import dns from "node:dns";
import {setTimeout as sleep} from "node:timers/promises";
import {stopwatch} from "./clock.mjs";
import {failure} from "./errors.mjs";

/** @import {Host} from "./cluster.mjs" */

export const LOOKUP_MS = 150; // how long an attempt waits for a look-up, if the name has had addresses before

/** @type {Map<string, Host>} */
export const hosts = new Map();

/**
 * Looks up a name. If it has had addresses before, they stand in for a look-up that fails, or that waits for the resolver
 * or for libuv's thread pool. The result is then stale.
 * @type {(name: string) => Promise<Host & {isStale: boolean}>}
 */
export async function lookUp(name) {
  const host = hosts.get(name) ?? {addresses: [], age: stopwatch()};
  hosts.set(name, host);
  host.pending ??= new Promise((resolve) => {
    host.age = stopwatch();
    dns.lookup(name, {all: true, hints: process.platform === "win32" ? 0 : dns.ADDRCONFIG}, (error, addresses) => {
      resolve(Object.assign(host, {error, addresses: error ? host.addresses : addresses}));
    });
  }).catch((error) => (host.error = error)).finally(() => (host.pending = undefined));
  if (host.addresses.length === 0) await host.pending;
  else await Promise.race([host.pending, sleep(Math.max(0, LOOKUP_MS - host.age()), null, {ref: false})]);
  return {...host, isStale: host.addresses.length > 0 && Boolean(host.pending ?? host.error)};
}

/** @type {(name: string, options: dns.LookupOptions, done: (...result: any[]) => void) => void} `lookUp` for a socket */
export function lookup(name, {all, family}, done) {
  lookUp(name).then(({addresses, error}) => {
    const usable = addresses.filter((each) => !family || each.family === family);
    if (usable.length === 0) done(error ?? failure("ENOTFOUND", `${name} has no IPv${family} address`));
    else done(null, all ? usable : usable[0].address, usable[0].family);
  });
}

/** @type {(url: string) => string | undefined} the host of a URL, unless it is an address */
export function nameIn(url) {
  const hostname = URL.canParse(url) ? new URL(url).hostname : "";
  return /^[\d.]*$|^\[/.test(hostname) ? undefined : hostname;
}
