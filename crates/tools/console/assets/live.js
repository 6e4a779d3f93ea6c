// The tab's event stream. A hidden tab closes it, because a browser opens only six connections to one origin.
import { morphChildren, parse } from "./dom.js";

/** @typedef {{ op: "replace" | "prepend", id: string, html: string, keep?: number }} Patch */

const RETRY_MS = 1000;
/** A frozen node or a cut network ends no connection. A working stream says something every 5 s. */
const SILENCE_MS = 15_000;

/** @type {EventSource | undefined} */
let source;
let retry = 0;
/** When the stream has failed, or 0. */
let lostAt = 0;
/** @type {Map<HTMLElement, { rows: DocumentFragment, keep: number }>} */
const held = new Map();

/**
 * @param {ParentNode} parent
 * @param {number} keep
 */
function trim(parent, keep) {
  while (parent.childElementCount > keep) parent.lastElementChild?.remove();
}

export function releaseRows() {
  if (document.querySelector("#overlay > *")) return;
  for (const [target, { rows, keep }] of held) {
    // The user has scrolled past the first row, and is reading.
    if (target.getBoundingClientRect().top < 0) continue;
    target.prepend(rows);
    trim(target, keep);
    delete target.dataset.held;
    held.delete(target);
  }
}

/** @param {Patch} patch */
function apply({ op, id, html, keep = Infinity }) {
  const target = document.getElementById(id);
  if (!target) return;
  const rows = parse(html);
  if (op === "replace") {
    held.delete(target);
    delete target.dataset.held;
    morphChildren(target, rows);
  } else {
    rows.append(held.get(target)?.rows ?? "");
    trim(rows, keep);
    held.set(target, { rows, keep });
    target.dataset.held = "";
  }
  releaseRows();
}

/** @param {boolean} isLost */
export function showLost(isLost) {
  lostAt = isLost ? lostAt || Date.now() : 0;
  document.getElementById("lost")?.toggleAttribute("hidden", !isLost);
  const seconds = Math.max(1, Math.round((Date.now() - lostAt) / 1000));
  document
    .getElementById("lost-age")
    ?.replaceChildren(seconds < 120 ? `${seconds} s` : `${Math.floor(seconds / 60)} min`);
}

export function stopListening() {
  clearTimeout(retry);
  source?.close();
  for (const target of held.keys()) delete target.dataset.held;
  held.clear();
}

/** @param {number} ms */
function listenAgainIn(ms) {
  clearTimeout(retry);
  retry = setTimeout(() => {
    listen();
    lostAt ||= Date.now() - ms;
    showLost(true);
  }, ms);
}

/** Opens the stream that the page names, in place of the previous one. */
export function listen() {
  stopListening();
  const events = document.getElementById("main")?.dataset.events;
  if (!events || document.hidden) return;
  const url = new URL(events, location.href);
  // A search that has ended isn't repeated.
  if (document.querySelector("#main [data-complete]")) url.searchParams.delete("feed");
  source = new EventSource(url);
  listenAgainIn(SILENCE_MS);
  for (const name of ["message", "alive"]) source.addEventListener(name, () => listenAgainIn(SILENCE_MS));
  source.onopen = () => showLost(false);
  source.onmessage = (event) => apply(JSON.parse(event.data));
  source.addEventListener("reload", () => location.reload());
  source.onerror = () => {
    stopListening();
    // Leaving the page also ends the stream, so the banner waits a moment.
    listenAgainIn(RETRY_MS);
  };
}

document.addEventListener("visibilitychange", listen);
addEventListener("pagehide", stopListening);
addEventListener("pageshow", (event) => event.persisted && listen());
addEventListener("scroll", releaseRows, { passive: true });
