// The first view: totals, charts, the locks that need attention, and the nodes.

import {get} from "./api.js";
import {lineChart} from "./chart.js";
import {nodesCard} from "./cluster.js";
import {h} from "./dom.js";
import {clock, count, duration, holdEnd, latency} from "./format.js";
import {jobsCard} from "./jobs.js";
import {href, lockLink, ownerLink} from "./links.js";
import {holderSummary} from "./locks_view.js";
import {readable} from "./names.js";
import {badge, card, dim, heading, moment, table, tiles} from "./parts.js";

/** @import {Charts, NodeStatus, Overview} from "./api.js" */
/** @import {View} from "./parts.js" */

/** @param {string} name */
const percentiles = (name) => [
  {key: `${name}_p50_us`, label: "p50", color: "blue"},
  {key: `${name}_p99_us`, label: "p99", color: "amber"},
];

/** @param {Charts} data @param {NodeStatus} node */
function charts(data, node) {
  const noAcquires = node.role === "leader"
    ? "No acquires in the last minutes."
    : `Only the leader measures this${node.leader_id ? `. Open the web UI of node ${node.leader_id}` : ""}.`;
  return h("div", {class: "charts"}, [
    {title: "Grants per second", series: [{key: "grants_per_s", color: "blue"}], format: count},
    {title: "Waiting requests", series: [{key: "waiters", color: "amber"}], format: count},
    {title: "Acquire latency", series: percentiles("acquire"), format: latency, ifEmpty: noAcquires},
    {title: "Disk sync latency", series: percentiles("sync"), format: latency, ifEmpty: "No writes in the last minutes."},
  ].map((chart) => lineChart(chart, data)));
}

/** @param {Overview} overview */
function contendedCard({contended, contended_error}) {
  return card("Most contended locks", "", table(contended, [
    {label: "Lock", kind: "main", cell: (lock) => lockLink(lock.lock_id)},
    {label: "Held by", cell: holderSummary},
    {label: "Waiting", kind: "number", cell: (lock) => badge("warn", count(lock.waiters))},
  ], contended_error ? `Not available: ${readable(contended_error)}` : "None of the locks that you may read has a queue."));
}

/** @param {Overview} overview @param {number} now */
function longestCard({longest_holds}, now) {
  return card("Longest holds", "", table(longest_holds, [
    {label: "Lock", kind: "main", cell: (hold) => lockLink(hold.lock_id)},
    {label: "Owner", cell: ownerLink},
    {label: "Held for", kind: "number", cell: ({timestamp}) =>
      [duration(now - timestamp), h("div", {}, dim(`since ${clock(timestamp)}`))]},
    {label: "Waiting", kind: "number", cell: ({waiters}) => waiters > 0 ? badge("warn", count(waiters)) : "0"},
  ], "The last scan found none that you may read."));
}

/** @param {Overview} overview @param {number} now */
function lostCard({lost}, now) {
  return card("Recently lost locks", "ended without a release", table(lost, [
    {label: "Lock", kind: "main", cell: (event) => lockLink(event.lock_id)},
    {label: "Owner", cell: ownerLink},
    {label: "Reason", cell: (event) => holdEnd(event.reason ?? "")},
    {label: "When", cell: ({timestamp}) => moment(timestamp, now)},
  ], "None in this node's recent history."));
}

/** @type {View} */
export async function overviewView(_, overview) {
  const data = await get("data/charts");
  const {node, delayed_locks} = overview;
  const content = [
    heading("Overview"),
    tiles([
      ["Locks held", h("a", {href: href("/locks")}, count(node.locks - delayed_locks))],
      ["Job markers and delays", count(delayed_locks)],
      ["Waiting requests", count(node.waiters)],
      ["Sessions", h("a", {href: href("/sessions")}, count(node.sessions))],
      ["Nodes up", `${node.members.filter((member) => member.alive).length} of ${node.members.length}`],
    ]),
    charts(data, node),
    h("div", {class: "pair"}, contendedCard(overview), longestCard(overview, data.now)),
    jobsCard(overview, data.now),
    lostCard(overview, data.now),
    nodesCard(overview),
  ];
  return {title: "Overview", content, stamp: data};
}
