// The entry point: polls the cluster's status, shows the view that the URL fragment selects, and reports failures.
// A poll starts the view's refresh but never waits for it, so a slow view cannot delay the cluster's health.

import {get, RequestError} from "./api.js";
import {clusterStrip, problemNotices} from "./cluster.js";
import {byId, h, update} from "./dom.js";
import {clock, duration} from "./format.js";
import {href, parseFragment} from "./links.js";
import {lockView} from "./lock_view.js";
import {findView, locksView} from "./locks_view.js";
import {escaped, readable} from "./names.js";
import {overviewView} from "./overview_view.js";
import {badge, dim, notice} from "./parts.js";
import {sessionsView, sessionView} from "./sessions_view.js";

/** @import {Overview, Stamp} from "./api.js" */
/** @import {View} from "./parts.js" */

const POLL_MS = 2000;
const REFRESH_MS_MAX = 30000;
const OLD_AFTER_MS = 6000;
const OUT_OF_CONTACT_MS = 3000; // since the node heard from a majority

/** @type {Record<string, {view: View, section: string} | undefined>} */
const ROUTES = {
  "/": {view: overviewView, section: "overview"},
  "/find": {view: findView, section: "locks"},
  "/locks": {view: locksView, section: "locks"},
  "/lock": {view: lockView, section: "locks"},
  "/sessions": {view: sessionsView, section: "sessions"},
  "/session": {view: sessionView, section: "sessions"},
};

/** @type {Record<number, string | undefined>} */
const FAILURES = {
  0: "The node does not respond.",
  400: "The request is invalid.",
  401: "Sign in with your access token as the password, and any user name.",
  403: "Access is denied.",
  429: "Too many requests. This page will retry.",
  503: "The node cannot serve this page now.",
};

/**
 * @typedef {object} ViewState
 * @property {{stamp: Stamp, askedAt: number} | null} data describes what is on the screen
 * @property {unknown} error why the last refresh failed, or null
 * @property {number} dueAt the performance.now() of the next refresh; 0 asks for one even while the page is paused
 * @property {boolean} isLoading
 */

/** @type {{overview: Overview | null, error: unknown, at: number}} the result of the last poll */
let health = {overview: null, error: null, at: 0};
/** @type {ViewState} A refresh discards its result if this object has been replaced meanwhile. */
let view = {data: null, error: null, dueAt: 0, isLoading: false};
let generation = 0; // of the newest poll; older ones discard their results
let timer = 0;
let isDue = false; // a poll was skipped
let isPaused = false;
let wantsFocus = false;
let entry = 0; // identifies the current entry of the browser's history
/** @type {Map<number, number>} The browser would restore these positions before the view has loaded. */
const scrollPositions = new Map();

/** @param {unknown} error */
const statusOf = (error) => error instanceof RequestError ? error.status : -1;

/**
 * After a 401, each request makes the browser ask for the password again. A 403 adds a line to the audit log.
 * @param {unknown} error
 */
const isFinal = (error) => [400, 401, 403].includes(statusOf(error));

/** @param {Stamp} stamp */
function contactNotice({age_ms}) {
  if (age_ms !== null && age_ms < OUT_OF_CONTACT_MS) return null;
  const since = age_ms === null ? "since it started" : `for ${duration(age_ms)}`;
  return notice("warn", h("b", {}, "This data may be out of date."), ` The node has not been in contact with a majority ${since}.`);
}

/** @param {unknown} error */
function failureNotice(error) {
  const status = statusOf(error);
  const detail = error instanceof Error ? readable(escaped(error.message.replaceAll("\n", ". "))) : "";
  return notice("bad",
    h("b", {}, FAILURES[status] ?? "The request failed."), " ",
    status > 0 ? `(HTTP ${status}: ${detail})` : detail,
    view.data && ` The data below is stale: it is from ${clock(view.data.askedAt)}.`,
    h("button", {"type": "button", "data-retry": ""}, status === 401 ? "Sign in" : "Retry"));
}

/** Draws everything around the view: the cluster's health, the age of the data, and failures. */
function showFrame() {
  const {data, dueAt} = view;
  const error = health.error ?? view.error;
  const node = Date.now() - health.at < OLD_AFTER_MS ? health.overview?.node : undefined;
  const ageMs = data ? Date.now() - data.askedAt : 0;
  const isOld = ageMs >= OLD_AFTER_MS;
  const isOverdue = isOld && !isPaused && performance.now() > dueAt + OLD_AFTER_MS;
  update(byId("cluster"), node ? clusterStrip(node)
    : health.at > 0 && [badge("plain", "Unknown"), dim("The health of the cluster cannot be read.")]);
  update(byId("age"), isOld && badge("warn", `Data is ${duration(ageMs)} old`));
  update(byId("failure"), error !== null && failureNotice(error));
  update(byId("problems"), [node && problemNotices(node), data && contactNotice(data.stamp)]);
  document.body.classList.toggle("stale", data !== null && (error !== null || isOverdue));
}

/** @param {unknown} error */
function onFailure(error) {
  if (isFinal(error)) view.data = null;
  if (!view.data) update(byId("view"), null);
  view.dueAt = Math.min(view.dueAt, performance.now());
  if (statusOf(error) < 0) reportError(error);
}

/** @param {Overview} overview */
async function refreshView(overview) {
  const own = view;
  const {path, parameters} = parseFragment(location.hash);
  const [askedAt, started] = [Date.now(), performance.now()];
  view.isLoading = true;
  try {
    // Any other fragment is taken for a lock name that starts with a slash.
    const rendering = await ROUTES[path]?.view(parameters, overview) ?? {redirect: "#%2F" + location.hash.slice(2)};
    if (own !== view) return;
    if ("redirect" in rendering) {
      location.replace(rendering.redirect);
      return;
    }
    document.title = `${rendering.title} · lockd node ${overview.node.node_id}`;
    if (!view.data) byId("view").replaceChildren(); // also discards what was typed into the previous view
    update(byId("view"), rendering.content);
    // A view that takes long to load costs the node more, so it is refreshed less often.
    const dueAt = performance.now() + Math.min(10 * (performance.now() - started), REFRESH_MS_MAX);
    view = {data: {stamp: rendering.stamp, askedAt}, error: null, dueAt, isLoading: false};
    showFrame();
    if (!own.data) scrollTo(0, scrollPositions.get(entry) ?? 0);
    if (wantsFocus && document.activeElement !== byId("find")) document.querySelector("h1")?.focus({preventScroll: true});
    wantsFocus = false;
  } catch (error) {
    if (own !== view) return;
    view = {...view, error, dueAt: performance.now(), isLoading: false};
    onFailure(error);
    showFrame();
  }
}

async function poll() {
  clearTimeout(timer);
  isDue = false;
  const own = ++generation;
  const result = await get("overview").then((overview) => ({overview, error: null}), (error) => ({overview: null, error}));
  if (own !== generation) return;
  health = {...result, at: Date.now()};
  const isViewDue = view.dueAt === 0 || (!isPaused && !isFinal(view.error) && view.dueAt <= performance.now());
  if (!result.overview) onFailure(result.error);
  else if (isViewDue && !view.isLoading) refreshView(result.overview);
  if (!isFinal(result.error)) timer = setTimeout(pollIfVisible, POLL_MS);
  showFrame();
}

function pollIfVisible() {
  isDue = true;
  if (!document.hidden) poll();
}

/** Refreshes everything at once, and abandons a refresh that is in progress. */
function reload() {
  view = {...view, dueAt: 0, isLoading: false};
  poll();
}

function navigate() {
  const section = ROUTES[parseFragment(location.hash).path]?.section;
  for (const link of document.querySelectorAll("[data-section]")) {
    link.ariaCurrent = link.getAttribute("data-section") === section ? "page" : null;
  }
  if (view.data) scrollPositions.set(entry, scrollY);
  entry = history.state ?? Math.random();
  history.replaceState(entry, "");
  history.scrollRestoration = "manual";
  view.data = view.error = null;
  update(byId("view"), dim("Loading …"));
  showFrame();
  reload();
}

addEventListener("hashchange", () => {
  wantsFocus = true;
  navigate();
});

addEventListener("submit", (event) => {
  event.preventDefault();
  if (!(event.target instanceof HTMLFormElement)) return;
  // Pasted text often has spaces around it. A name that has them too is still found, as a search result.
  const fields = [...event.target.querySelectorAll("input")]
    .map(({name, type, value}) => [name, escaped(type === "search" ? value.trim() : value)]);
  byId("find").blur();
  location.hash = href(event.target.dataset.path ?? "/", Object.fromEntries(fields));
});

addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target instanceof HTMLInputElement) return;
  event.preventDefault();
  const input = /** @type {HTMLInputElement} */ (byId("find"));
  input.focus();
  input.select();
});

byId("failure").addEventListener("click", (event) => {
  if (event.target instanceof Element && event.target.matches("[data-retry]")) reload();
});

byId("pause").addEventListener("click", () => {
  isPaused = !isPaused;
  byId("pause").textContent = isPaused ? `Paused at ${clock(Date.now())}. Resume` : "Pause";
  if (!isPaused) reload();
});

document.addEventListener("visibilitychange", () => {
  showFrame();
  if (isDue) pollIfVisible();
});

setInterval(showFrame, 1000);

navigate();
