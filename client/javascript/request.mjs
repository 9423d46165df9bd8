// Checks the arguments of the package, and translates them for the HTTP API.
import {inspect} from "node:util";
import {failure} from "./core/index.mjs";

/** @import {Claim, LockOptions, Names} from "./types.js" */

export const HOLD_OPTIONS = ["signal", "value", "maxHoldMs", "lockDelayMs", "onJeopardy"];
const LOCK_OPTIONS = [...HOLD_OPTIONS, "mode", "permits", "of", "waitMs", "atLeastMs"];

/** @type {(isValid: unknown, message: string) => asserts isValid} */
export function check(isValid, message) {
  if (!isValid) throw failure("invalid", message);
}

/** @type {(options: unknown, known: string[]) => void} */
export function checkOptions(options, known) {
  if (!options || typeof options !== "object") throw failure("invalid", `the options must be an object, with any of: ${known.join(", ")}`);
  for (const [key, value] of Object.entries(options)) {
    if (!known.includes(key)) throw failure("invalid", `${key} is not an option; the options are: ${known.join(", ")}`);
    if (value === undefined || !/Ms$|^of$|^permits$/.test(key)) continue;
    // JSON would turn NaN and Infinity into null, which means "absent".
    const isNumber = key === "waitMs" ? typeof value === "number" : Number.isInteger(value);
    if (!(isNumber && value >= 0)) throw failure("invalid", `${key} must be a whole number that is not negative, but is ${inspect(value)}`);
  }
}

/** @type {(what: string, text: unknown) => void} */
export function checkUnicode(what, text) {
  check(typeof text !== "string" || !/\p{Surrogate}/u.test(text), `${what} must be valid Unicode, but has half of a surrogate pair`);
}

/** @type {(name: string) => string} */
export function escapeName(name) {
  check(typeof name === "string" && name !== "", "a lock name must be a string that is not empty");
  checkUnicode("a lock name", name);
  return name.replaceAll("\\", "\\x5c");
}

/** @type {(text: string) => string} */
export function unescapeText(text) {
  return text.replace(/(\\x[0-9a-f]{2})+/gi, (bytes) => Buffer.from(bytes.replaceAll("\\x", ""), "hex").toString());
}

/** @type {(names: Names, options: LockOptions) => {locks: Claim[], wait_ms: number, [member: string]: unknown}} */
export function toRequest(names, options) {
  checkOptions(options, LOCK_OPTIONS);
  checkUnicode("the value", options.value);
  const {mode, permits, of, waitMs = Infinity} = options;
  const claims = [names].flat().map((each) => (typeof each === "string" ? {name: each} : each))
    .map((claim) => ((claim?.mode ?? claim?.permits ?? claim?.of) === undefined ? Object.assign({}, claim, {mode, permits, of}) : claim));
  for (const claim of claims) checkOptions(claim, ["name", "mode", "permits", "of"]);
  return {
    locks: claims.map((claim) => ({...claim, name: escapeName(claim?.name)})),
    wait_ms: waitMs === Infinity ? -1 : waitMs,
    value: options.value,
    max_hold_ms: options.maxHoldMs,
    at_least_ms: options.atLeastMs,
    lock_delay_ms: options.lockDelayMs,
  };
}
