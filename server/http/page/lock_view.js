// One lock: who has it, who waits, and why.

import {get} from "./api.js";
import {h} from "./dom.js";
import {count, counted, duration, holdEnd, mode} from "./format.js";
import {jobBadge, markerOf} from "./jobs.js";
import {breadcrumbs, href, ownerLink} from "./links.js";
import {readable, shown} from "./names.js";
import {badge, card, dim, heading, moment, note, table, track} from "./parts.js";
import {spanOfWaiter, spansOf} from "./spans.js";
import {timelineCard, waited} from "./timeline.js";

/** @import {ExplainedLock, Hold, Waiter} from "./api.js" */
/** @import {View} from "./parts.js" */
/** @import {Span} from "./spans.js" */

const STATUS_TONES = /** @type {const} */ ({free: "good", held: "info", delayed: "warn"});

/** @param {ExplainedLock} lock @param {number} now */
function summary(lock, now) {
  const {status, holds, holders, waiters} = lock;
  if (lock.restore_delay_until) {
    return [`After a restore, the cluster grants no lock for another ${duration(lock.restore_delay_until - now)}.`];
  }
  if (status === "free") {
    if (waiters === 0) return ["No client holds this lock or waits for it."];
    const areAbsent = lock.queue.every((waiter) => waiter.is_absent);
    return [areAbsent ? "No client holds this lock, and its waiters are absent." : "This lock is about to pass to a waiting request."];
  }
  const queue = waiters === 0 ? " No request is waiting." : ` ${counted(waiters, "request is", "requests are")} waiting.`;
  const [first] = holders;
  if (status === "delayed") {
    const opensIn = duration(Math.max(...holders.map((hold) => hold.expiration_time)) - now);
    const marker = markerOf(lock);
    if (marker) {
      return ["The job ", shown(marker.job), marker.state === "done" ? " finished period " : " failed in period ",
        shown(marker.period), ` ${duration(now - first.timestamp)} ago. This marker expires in ${opensIn}.`];
    }
    const another = holds > holders.length ? "at least another" : "another";
    return [`The hold has ended, but a lock-delay or minimum hold time blocks the name for ${another} ${opensIn}.`, queue];
  }
  if (holders.some((hold) => hold.state === "delayed")) return [`This lock has ${count(holds)} holds, some of which have ended.`, queue];
  if (holds > 1) return [`${count(holds)} holders share this lock.`, queue];
  if (first.state === "revoked") {
    return ["An operator has revoked the hold of ", ownerLink(first), ", which has not confirmed yet that it has stopped.", queue];
  }
  if (first.state === "reserved") return [ownerLink(first), " has reserved this lock, and waits for another one.", queue];
  return [ownerLink(first), ` has held this lock for ${duration(now - first.timestamp)}.`, queue];
}

/** @param {Hold} hold @param {number} now */
function holdState({state, expiration_time}, now) {
  const left = duration(expiration_time - now);
  if (state === "held") return `in ${left}, unless renewed`;
  if (state === "reserved") return [badge("warn", state), " until it gets its other locks"];
  if (state === "revoked") return [badge("bad", state), ` ends when its holder confirms, or in ${left}`];
  return [badge("warn", state), ` for another ${left}`];
}

/** @param {ExplainedLock} lock @param {number} now */
function holdersCard({holders, holds, permits_in_use}, now) {
  const limit = Math.max(permits_in_use ?? 0, Math.min(...holders.map((hold) => hold.of ?? 0)));
  const permits = permits_in_use !== null && limit > 0 && `${count(permits_in_use)} of ${counted(limit, "permit")} in use`;
  return card("Holders", permits,
    permits && h("div", {class: "meter"}, track(permits, [{from: 0, to: permits_in_use / limit, color: "blue"}])),
    table(holders, [
      {label: "Owner", kind: "main", cell: ownerLink},
      {label: "Mode", cell: mode},
      {label: "Fencing token", cell: (hold) => hold.token},
      {label: "Since", cell: (hold) => moment(hold.timestamp, now)},
      {label: "Ends", cell: (hold) => holdState(hold, now)},
      holders.some((hold) => hold.value) &&
        {label: "Value", cell: ({value}) => value && h("span", {class: "value"}, shown(value))},
    ]),
    holds > holders.length && note(`These are the oldest ${count(holders.length)} of ${count(holds)} holders.`));
}

/** @param {Waiter} waiter @param {ExplainedLock} lock */
function blocker({blocked_by: by, mode: wanted, is_absent}, {holders, holds, restore_delay_until}) {
  if (is_absent) return ["absent", dim("; it is passed over until its client reconnects")];
  if (restore_delay_until) return "the delay after a restore";
  if (!by) return dim(holds > holders.length ? "a holder that is not listed" : "nothing; it is about to be granted");
  if (by.position) return [ownerLink(by), dim(`, ahead at position ${by.position}`)];
  if (wanted === "permits" && by.mode === "permits") return ["too few free permits", dim("; the oldest holder is "), ownerLink(by)];
  const hold = holders.find(({session_id, token}) => session_id === by.session_id && token === by.token);
  if (hold?.state === "delayed") return ["the delay after the hold of ", ownerLink(by)];
  return [ownerLink(by), dim(`, which has ${hold?.state === "reserved" ? "reserved it" : `it in ${by.mode} mode`}`)];
}

/** @param {ExplainedLock} lock @param {Span[]} spans @param {number} now */
function queueCard(lock, spans, now) {
  return card("Queue", "in order",
    table(lock.queue, [
      {label: "Position", cell: (waiter) => String(waiter.position)},
      {label: "Owner", kind: "main", cell: ownerLink},
      {label: "Wants", cell: (waiter) => [mode(waiter), waiter.is_convert && dim(" (conversion)")]},
      {label: "Waiting for", cell: (waiter) => waited(/** @type {Span} */ (spanOfWaiter(waiter, spans)), now)},
      {label: "Blocked by", cell: (waiter) => blocker(waiter, lock)},
    ]),
    lock.waiters > lock.queue.length && note(`These are the first ${count(lock.queue.length)} of ${count(lock.waiters)} requests.`));
}

/** @type {View} */
export async function lockView({name = ""}) {
  const data = await get("data/lock", {name});
  const {lock, now} = data;
  const spans = spansOf(lock, data.timeline.events, now);
  const prefix = name.endsWith("/") ? name : name + "/";
  const wasLost = !["released", "unknown"].includes(lock.previous);
  const marker = markerOf(lock);
  const content = [
    h("div", {class: "heading"},
      breadcrumbs(name), heading(shown(name)), marker ? jobBadge(marker.state) : badge(STATUS_TONES[lock.status], lock.status),
      h("p", {}, summary(lock, now),
        wasLost && ` The last writer's hold ended without a release: ${holdEnd(lock.previous)}.`,
        lock.status === "free" && [" Locks below ", h("a", {href: href("/locks", {prefix})}, shown(prefix)), " are separate."])),
    lock.holders.length > 0 && !marker && holdersCard(lock, now),
    lock.queue.length > 0 && queueCard(lock, spans, now),
    timelineCard(spans, data.timeline, now),
  ];
  return {title: readable(name), content, stamp: data};
}
