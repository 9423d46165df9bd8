// Draws the recent waits and holds of one lock on a common time axis.

import {h} from "./dom.js";
import {clock, duration, holdEnd, mode} from "./format.js";
import {ownerLink} from "./links.js";
import {badge, card, dim, note, table, track} from "./parts.js";

/** @import {Timeline} from "./api.js" */
/** @import {Span} from "./spans.js" */

const SPANS_SHOWN = 40;

/** @param {Span} span */
const isLost = ({outcome}) => outcome !== undefined && !["released", "left", "converted"].includes(outcome);

/** @param {Span} span */
function outcomeOf(span) {
  if (span.outcome === undefined) return span.granted === undefined ? badge("warn", "waiting") : badge("info", "holding");
  if (isLost(span)) return badge("bad", holdEnd(span.outcome));
  return dim(span.outcome === "left" ? "left the queue" : span.outcome);
}

/** @param {number | undefined} from @param {number} to */
function length(from, to) {
  if (from === undefined) return "";
  return from === -Infinity ? dim("unknown") : duration(to - from);
}

/** @param {Span} span @param {number} now */
export const waited = (span, now) => [span.isAtLeast && dim("at least "), length(span.queued, span.granted ?? span.ended ?? now)];

/** @param {number | undefined} time */
const timeOfDay = (time) => time === -Infinity ? dim("unknown") : time !== undefined && clock(time);

/** @param {Span} span @param {number} start @param {number} now */
function bars(span, start, now) {
  const {queued, granted, ended = now} = span;
  const at = (/** @type {number} */ time) => Math.max(0, (time - start) / (now - start));
  const steps = Object.entries({[span.isAtLeast ? "queued by" : "queued"]: queued, granted, ended: span.ended})
    .flatMap(([step, time]) => time !== undefined && time > -Infinity ? `${step} ${clock(time)}` : []);
  return track(steps.join(", "), [
    ...queued === undefined ? [] : [{from: at(queued), to: at(granted ?? ended), color: "amber"}],
    ...granted === undefined ? [] : [{from: at(granted), to: at(ended), color: isLost(span) ? "red" : "blue"}],
  ]);
}

/** Tells how much of the past the timeline covers. @param {Timeline} timeline @param {boolean} isCut */
function coverage({since, is_complete}, isCut) {
  if (isCut || !is_complete) return "Older requests are not shown.";
  return since === null ? "This node has recorded no events yet." : `This node's history goes back to ${clock(since)}.`;
}

/** @param {Span[]} all @param {Timeline} timeline @param {number} now */
export function timelineCard(all, timeline, now) {
  // However long the queue is, the current holders stay in view.
  const isHolding = (/** @type {Span} */ span) => span.granted !== undefined && span.ended === undefined;
  const spans = all.filter((span, i) => i >= all.length - SPANS_SHOWN || isHolding(span)).reverse();
  const times = spans.flatMap(({queued, granted, ended}) => [queued ?? [], granted ?? [], ended ?? []].flat());
  const start = Math.min(now - 1000, ...times.filter(Number.isFinite));
  const axis = h("div", {class: "axis"}, h("span", {}, clock(start)), h("span", {}, clock(now)));
  const legend = [["amber", "waiting"], ["blue", "held"], ["red", "held, then lost"]]
    .map(([color, label]) => [h("span", {class: `key ${color}`}, label), "\u2003"]);
  return card("Timeline", spans.length > 0 && legend,
    table(spans, [
      {label: "Owner", kind: "main", cell: (span) => [ownerLink(span), span.mode !== "exclusive" && dim(" ", mode(span))]},
      {label: "Time", head: axis, kind: "span", cell: (span) => bars(span, start, now)},
      {label: "Granted", kind: "number", cell: (span) => timeOfDay(span.granted)},
      {label: "Ended", kind: "number", cell: (span) => timeOfDay(span.ended)},
      {label: "Waited", kind: "number", cell: (span) => waited(span, now)},
      {label: "Held", kind: "number", cell: (span) => length(span.granted, span.ended ?? now)},
      {label: "Outcome", cell: outcomeOf},
    ], "No recent holds or waits."),
    note(coverage(timeline, spans.length < all.length)));
}
