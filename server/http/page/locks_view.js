// Lists of locks: a folder, or the results of a search.

import {get, unlessDenied} from "./api.js";
import {h} from "./dom.js";
import {count, counted, duration, mode} from "./format.js";
import {jobBadge, markerOf} from "./jobs.js";
import {breadcrumbs, href, lockLink, ownerLink} from "./links.js";
import {readable, shown} from "./names.js";
import {badge, card, dim, filterForm, heading, notice, pager, partialNotice, table} from "./parts.js";

/** @import {Folder, FolderEntry, Lock} from "./api.js" */
/** @import {View} from "./parts.js" */

const ICONS = {
  folder: "M1 3.5a1 1 0 0 1 1-1h4l1.5 2H14a1 1 0 0 1 1 1v7a1 1 0 0 1-1 1H2a1 1 0 0 1-1-1z",
  lock: "M4.5 7V5a3.5 3.5 0 0 1 7 0v2H13v7.5H3V7zM6 7h4V5a2 2 0 0 0-4 0z",
};

/** @param {keyof ICONS} name */
const icon = (name) => h("svg", {"class": `icon ${name}`, "viewBox": "0 0 16 16", "aria-hidden": "true"}, h("path", {d: ICONS[name]}));

/** Describes the oldest hold of a lock in a list. @param {Lock} lock */
export function holderSummary(lock) {
  const {holders: [first], holds} = lock;
  if (!first) return "no client";
  const marker = markerOf(lock);
  if (marker) return jobBadge(marker.state);
  return [
    ownerLink(first),
    first.state !== "held" && [" ", badge("warn", first.state)],
    holds > 1 && dim(` and ${count(holds - 1)} more`),
  ];
}

/** @param {FolderEntry} entry @param {string} prefix */
function nameCell({name, lock, locks}, prefix) {
  const label = name.slice(prefix.length) || name;
  if (lock) return [icon("lock"), lockLink(name, label)];
  return [icon("folder"), h("a", {href: href("/locks", {prefix: name})}, shown(label)), " ",
    h("span", {class: "dim whole"}, counted(locks, "lock"))];
}

/** @param {Folder} folder @param {string} prefix the part of the names to leave out @param {string} ifEmpty */
function folderTable({entries, now}, prefix, ifEmpty) {
  const hasLocks = entries.some(({lock}) => lock);
  return table(entries, [
    {label: "Name", kind: "main", cell: (entry) => nameCell(entry, prefix)},
    hasLocks && {label: "Held by", cell: ({lock}) => lock && holderSummary(lock)},
    hasLocks && {label: "Mode", cell: ({lock}) => lock?.holders[0] && mode(lock.holders[0])},
    hasLocks && {label: "Held for", kind: "number", cell: ({lock}) =>
      lock?.holders[0]?.state === "held" && duration(now - lock.holders[0].timestamp)},
    {label: "Waiting", kind: "number", cell: ({waiters}) => waiters > 0 && badge("warn", count(waiters))},
  ], ifEmpty);
}

/** Returns the name after which the next page starts, if there is one. @param {Folder} folder */
export const lastName = ({has_more, entries}) => has_more ? entries.at(-1)?.name : undefined;

/** @type {View} */
export async function locksView({prefix = "", search = "", after = "", denied = ""}) {
  const folder = await get("data/locks", {prefix, search, after});
  const atLeast = folder.is_complete ? "" : "at least ";
  const noMatch = `No ${denied ? "lock that you may read" : "held lock"} matches.`
    + (/[*?]/.test(search) ? " The search takes * and ? literally." : "");
  const ifEmpty = after ? "No more locks." : search ? noMatch : "No locks are held here. Free locks are not listed.";
  const content = [
    h("div", {class: "heading"},
      prefix && breadcrumbs(prefix),
      heading(prefix ? shown(prefix) : "Locks"),
      dim(atLeast, counted(folder.locks, "lock"), search && [" containing “", shown(search), "”"],
        folder.waiters > 0 && `, ${count(folder.waiters)} waiting`),
      filterForm("Part of a name", "/locks", {prefix, search}),
      search && !denied && h("p", {class: "dim"}, "See also the history of the lock ", lockLink(prefix + search), ", or ",
        h("a", {href: href("/sessions", {search})}, "sessions that match"), ".")),
    denied && notice("warn", "You may not read the lock “", shown(search), "”, so this page cannot show whether it is held."),
    partialNotice(folder),
    card("", "", folderTable(folder, prefix.endsWith("/") ? prefix : "", ifEmpty)),
    pager("/locks", {prefix, search, after, denied}, lastName(folder)),
  ];
  return {title: readable(prefix) || "Locks", content, stamp: folder};
}

/**
 * Handles the search box: opens the lock of that name if it is in use, else a folder or the search results.
 * A name that the policy denies may still be a part of names that it allows, so it leads to the search too.
 * @type {View}
 */
export async function findView({text = ""}) {
  if (text === "" || text.endsWith("/")) return {redirect: href("/locks", {prefix: text})};
  const found = await unlessDenied(get("data/lock", {name: text}));
  if (found && found.lock.status !== "free") return {redirect: href("/lock", {name: text})};
  return {redirect: href("/locks", {search: text, denied: found ? "" : "1"})};
}
