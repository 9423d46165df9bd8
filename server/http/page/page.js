// Polls the node every two seconds and renders the result. User-supplied strings are inserted only as text, never as
// HTML.
"use strict";

const everyMs = 2000;
const byId = (id) => document.getElementById(id);
let before = null; // the previous response and its time, used to compute rates

function element(kind, text, className) {
  const made = document.createElement(kind);
  made.textContent = text;
  if (className) made.className = className;
  return made;
}

// Replaces the rows of a table. A cell is a string or an element, and gets the class of its column header.
function fillTable(body, rows) {
  const heads = [...body.closest("table").querySelectorAll("th")];
  body.replaceChildren(...rows.map((cells) => {
    const row = document.createElement("tr");
    cells.forEach((cell, i) => {
      const made = element("td", "", heads[i].className);
      made.append(cell);
      row.append(made);
    });
    return row;
  }));
  if (rows.length > 0 || !body.dataset.empty) return;
  const cell = element("td", body.dataset.empty, "empty");
  cell.colSpan = heads.length;
  body.append(document.createElement("tr"));
  body.firstChild.append(cell);
}

const shownNumber = (number) => number.toLocaleString("en");
const shownOwner = (one) => one.owner_id || "session " + one.session_id;

function shownMode(one) {
  if (one.mode !== "permits") return one.mode;
  return one.permits + (one.of ? " of " + one.of : "") + (one.permits === 1 ? " permit" : " permits");
}

function shownDuration(ms) {
  const seconds = Math.floor(ms / 1000);
  if (seconds < 120) return seconds + " s";
  return seconds < 7200 ? Math.floor(seconds / 60) + " min" : Math.floor(seconds / 3600) + " h";
}

function shownBlocker(blocker) {
  if (!blocker) return "";
  return blocker.position ? "position " + blocker.position + " in the queue" : shownOwner(blocker);
}

function lockLink(lockId) {
  const link = element("button", lockId);
  link.type = "button";
  link.addEventListener("click", () => {
    byId("name").value = lockId;
    showLock();
    byId("name").scrollIntoView({block: "center"});
  });
  return link;
}

function showNumbers(node, at) {
  const rate = (key) => {
    const seconds = before ? (at - before.at) / 1000 : 0;
    if (seconds <= 0 || node[key] < before.node[key]) return "…";
    const perSecond = (node[key] - before.node[key]) / seconds;
    return perSecond < 10 ? perSecond.toFixed(1) : shownNumber(Math.round(perSecond));
  };
  const numbers = [
    ["grants per second", rate("locks_granted")],
    ["releases per second", rate("locks_released")],
    ["locks lost per second", rate("locks_lost")],
    ["log entries per second", rate("applied_index")],
    ["locks held", shownNumber(node.locks)],
    ["requests waiting", shownNumber(node.waiters)],
    ["sessions", shownNumber(node.sessions)],
    ["memory", shownNumber(Math.round(node.rss_bytes / 1048576)) + " MiB"],
  ];
  byId("numbers").replaceChildren(...numbers.map(([what, number]) => {
    const pair = document.createElement("div");
    pair.append(element("dt", what), element("dd", number));
    return pair;
  }));
}

function showNodes({node, followers}) {
  const leads = node.role === "leader";
  fillTable(byId("nodes"), node.members.map((member) => {
    const isThis = member.node_id === node.node_id;
    const follower = followers.find((one) => one.node_id === member.node_id);
    let role = member.node_id === node.leader_id ? "leader" : member.role === "voter" ? "follower" : member.role;
    if (isThis) role += ", this node";
    let lag = "?";
    if (follower) lag = shownNumber(follower.lag_entries) + " entries";
    if (isThis) lag = shownNumber(node.commit_index - node.applied_index) + " entries";
    if (follower && !follower.connected) lag = element("span", "not responding, " + lag, "bad");
    return [member.node_id, role, lag, member.client_address || "?"];
  }));
  const note = byId("lag-note");
  note.hidden = leads || node.members.length < 2;
  note.textContent = node.leader_id
    ? "Only the leader reports the lag of other nodes. Open the web UI of node " + node.leader_id + "."
    : "This node does not know of a leader.";
}

function showOverview(overview) {
  const {node} = overview;
  const at = performance.now();
  const serves = node.leader_id !== null && (node.role === "leader" || node.role === "follower");
  document.title = "lockd: node " + node.node_id;
  byId("title").textContent = node.cluster_name + ", node " + node.node_id;
  say(!serves ? "Not ready: " + node.role : node.role === "leader" ? "Leader of the cluster" : "Following node " + node.leader_id, serves);
  byId("notices").replaceChildren(...node.notices.map((notice) => element("li", notice)));
  if (node.disk_is_low) byId("notices").append(element("li", "The disk is almost full. While this node is the leader, it refuses new sessions and acquires."));
  byId("notices").hidden = byId("notices").children.length === 0;
  showNumbers(node, at);
  showNodes(overview);
  fillTable(byId("contended"), overview.contended.map(
    (lock) => [shownNumber(lock.waiters), lockLink(lock.lock_id), shownOwner(lock)]));
  fillTable(byId("lost"), overview.lost.map(
    (event) => [lockLink(event.lock_id), shownOwner(event), event.reason.replace("_", " "), event.token || ""]));
  before = {node, at};
}

function say(text, isGood) {
  byId("health").textContent = text;
  byId("health").className = isGood ? "good" : "bad";
}

async function ask(path) {
  // Until the first overview has arrived, requests have no timeout, because the user may be typing an access token.
  const response = await fetch(location.origin + path, before ? {signal: AbortSignal.timeout(5000)} : {});
  if (!response.ok) throw new Error((await response.text()).trim(), {cause: response.status});
  return response.json();
}

async function showLock() {
  const name = byId("name").value;
  byId("lock").hidden = name === "";
  if (name === "") return;
  try {
    const lock = await ask("/explain/" + encodeURIComponent(name));
    if (byId("name").value !== name) return; // the user has entered another name meanwhile
    const more = lock.waiters - lock.queue.length;
    byId("lock-status").textContent = lock.lock_id + " is " + lock.status +
      (lock.waiters ? ", " + shownNumber(lock.waiters) + " waiting" : "") +
      (more > 0 ? ", the first " + lock.queue.length + " shown" : "");
    fillTable(byId("holders").tBodies[0], lock.holders.map(
      (hold) => [shownOwner(hold), shownMode(hold), hold.token || "reserved", new Date(hold.timestamp).toLocaleString()]));
    fillTable(byId("queue").tBodies[0], lock.queue.map(
      (one) => [shownOwner(one), shownMode(one), shownDuration(one.waiting_ms), shownBlocker(one.blocked_by)]));
    byId("holders").hidden = lock.holders.length === 0;
    byId("queue").hidden = lock.queue.length === 0;
  } catch (error) {
    byId("lock-status").textContent = error.message;
    byId("holders").hidden = byId("queue").hidden = true;
  }
}

async function refresh() {
  try {
    showOverview(await ask("/overview"));
    await showLock();
  } catch (error) {
    if (error.cause === 401 || error.cause === 403) return say(error.message, false); // stops polling
    say("Request failed: " + error.message, false);
  }
  setTimeout(refresh, everyMs);
}

byId("search").addEventListener("submit", (event) => {
  event.preventDefault();
  history.replaceState(null, "", "#" + encodeURIComponent(byId("name").value));
  showLock();
});
byId("name").value = decodeURIComponent(location.hash.slice(1));
refresh();
