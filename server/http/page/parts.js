// Components that several views share.

import {h} from "./dom.js";
import {clock, duration} from "./format.js";
import {href} from "./links.js";
import {readable} from "./names.js";

/** @import {Overview, Parameters, Stamp} from "./api.js" */
/** @import {Content} from "./dom.js" */

/**
 * @typedef {"good" | "warn" | "bad" | "info" | "plain"} Tone
 * @typedef {{title: string, content: Content, stamp: Stamp} | {redirect: string}} Rendering
 * @typedef {(parameters: Parameters, overview: Overview) => Promise<Rendering>} View
 */

/**
 * @template Row
 * @typedef {{label: string, head?: Content, kind?: "main" | "number" | "span", cell: (row: Row) => Content}} Column
 */

/** @param {Tone} tone @param {string} text */
export const badge = (tone, text) => h("span", {class: `badge ${tone}`}, text);

/** @param {Tone} tone @param {...Content} content */
export const notice = (tone, ...content) => h("p", {class: `notice ${tone}`}, ...content);

/** @param {...Content} content */
export const note = (...content) => h("p", {class: "note"}, ...content);

/** @param {...Content} content */
export const dim = (...content) => h("span", {class: "dim"}, ...content);

/** A past time, as the time of day and its distance from now. @param {number} timestamp @param {number} now */
export const moment = (timestamp, now) => [clock(timestamp), dim(` (${duration(now - timestamp)} ago)`)];

/** The main heading, which receives the keyboard focus after a navigation. @param {...Content} content */
export const heading = (...content) => h("h1", {tabindex: -1}, ...content);

/** @param {string} title @param {Content} remark @param {...Content} content */
export function card(title, remark, ...content) {
  return h("section", {"class": "card", "data-key": title},
    title && h("div", {class: "title"}, h("h2", {}, title), remark && dim(remark)), ...content);
}

/** @param {[string, Content][]} values */
export function tiles(values) {
  return h("dl", {class: "tiles"}, values.map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value))));
}

/**
 * Across refreshes, a row is identified by the link in its main column.
 * @template Row
 * @param {Row[]} rows
 * @param {(Column<Row> | false)[]} wanted
 * @param {string} [ifEmpty]
 */
export function table(rows, wanted, ifEmpty = "") {
  if (rows.length === 0) return h("p", {}, ifEmpty);
  const columns = wanted.filter((column) => column !== false);
  const line = (/** @type {Row} */ row) => {
    const cells = columns.map(({label, kind, cell}) => h("td", {"class": kind, "data-label": label, "data-key": label}, cell(row)));
    const link = cells.find((cell) => cell.matches(".main"))?.querySelector("a");
    return h("tr", {"data-key": link?.getAttribute("href") ?? undefined}, cells);
  };
  return h("table", {},
    h("thead", {}, h("tr", {}, columns.map(({label, head, kind}) => h("th", {scope: "col", class: kind}, head ?? label)))),
    h("tbody", {}, rows.map(line)));
}

/**
 * Draws bars on a track. Positions are fractions of its width.
 * @param {string} label
 * @param {{from: number, to: number, color: string}[]} bars
 */
export function track(label, bars) {
  const percent = (/** @type {number} */ fraction) => `${(100 * Math.min(Math.max(fraction, 0), 1)).toFixed(2)}%`;
  return h("svg", {"class": "track", "role": "img", "aria-label": label}, h("title", {}, label),
    bars.map(({from, to, color}) =>
      h("rect", {class: color, x: percent(from), width: percent(Math.max(to - from, 0.002)), height: "100%"})));
}

/**
 * A form that opens `path` with the parameter `search`.
 * @param {string} label @param {string} path @param {Parameters} parameters
 */
export function filterForm(label, path, {prefix = "", search = ""}) {
  return h("form", {"data-path": path},
    h("input", {type: "hidden", name: "prefix", value: readable(prefix)}),
    h("input", {"type": "search", "name": "search", "value": readable(search), "placeholder": label, "aria-label": label,
      "autocomplete": "off", "autocapitalize": "none", "spellcheck": "false"}),
    h("button", {}, "Filter"));
}

/** The node pages only forwards, so this maps the address of each page to that of the one before it. */
const previousPages = new Map();

/**
 * @param {string} path
 * @param {Parameters} parameters
 * @param {string | undefined} last the key of the last row, if a next page exists
 */
export function pager(path, parameters, last) {
  const here = href(path, parameters);
  const next = last && href(path, {...parameters, after: last});
  if (next) previousPages.set(next, here);
  /** @type {(label: string, to: string | undefined) => Content} */
  const link = (label, to) => to && h("a", {"class": "button", "href": to, "data-key": label}, label);
  return (next || parameters.after) && h("nav", {"class": "pager", "aria-label": "Pages"},
    link("First", parameters.after && href(path, {...parameters, after: ""})),
    link("Previous", previousPages.get(here)),
    link("Next", next));
}

/** @param {{is_complete: boolean}} page */
export function partialNotice({is_complete}) {
  return !is_complete && notice("warn", "This list and its counts are incomplete: the node has too many records to scan for one page.");
}
