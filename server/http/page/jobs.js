// Scheduled jobs, and the markers that `once` leaves (protocol/view/jobs.h).

import {h} from "./dom.js";
import {clock, count, duration} from "./format.js";
import {href} from "./links.js";
import {shown} from "./names.js";
import {badge, card, dim, moment, note, table} from "./parts.js";

/** @import {Job, JobRun, Lock, Overview} from "./api.js" */

const TONES = /** @type {const} */ ({done: "good", running: "info", missing: "warn", lost: "bad", failed: "bad"});

/** @param {Job["state"]} state */
export const jobBadge = (state) => badge(TONES[state], state);

/** Returns what the lock records about a job, or null if it is not a marker. @param {Lock} lock */
export function markerOf({lock_id, holders: [hold]}) {
  const parts = hold?.state === "delayed" && hold.mode === "exclusive" && !hold.is_lock_delay &&
    /^(.+)\/(done|failed)\/(.+)$/.exec(lock_id);
  return parts ? {job: parts[1], state: /** @type {Job["state"]} */ (parts[2]), period: parts[3]} : null;
}

/** @param {string} owner */
const byOwner = (owner) => owner !== "" && [" by ", shown(owner)];

/** @param {JobRun | null} run @param {number} now */
const runCell = (run, now) => run ? [moment(run.timestamp, now), h("div", {}, dim("period ", shown(run.period), byOwner(run.owner_id)))] : dim("none");

/** @param {Job} job */
const stateCell = ({state, running}) =>
  [jobBadge(state), running && h("div", {}, dim(`started at ${clock(running.timestamp)}`, byOwner(running.owner_id)))];

/** @param {Overview} overview @param {number} now */
export function jobsCard({jobs: {listed, counts, is_complete}}, now) {
  if (listed.length === 0 && is_complete) return null;
  const totals = Object.entries(counts).filter(([, number]) => number > 0).map(([state, number]) => `${count(number)} ${state}`);
  return card("Scheduled jobs", totals.join(", "),
    table(listed, [
      {label: "Job", kind: "main", cell: ({lock_id}) => h("a", {href: href("/locks", {prefix: lock_id + "/"})}, shown(lock_id))},
      {label: "State", cell: stateCell},
      {label: "Last success", cell: (job) => runCell(job.last_success, now)},
      {label: "Last failure", cell: (job) => runCell(job.last_failure, now)},
      {label: "Deadline", cell: ({deadline}) => deadline !== null &&
        (deadline < now ? `${duration(now - deadline)} ago` : `in ${duration(deadline - now)}`)},
    ]),
    !is_complete && note("The cluster has more jobs than this page can check, so these counts may be too low."),
    (!is_complete || listed.length < Object.values(counts).reduce((a, b) => a + b)) && note("To list all jobs, run lockctl jobs."));
}
