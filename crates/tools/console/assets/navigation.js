// Follows links within a page without loading it again: sorting, tabs, dialogs and the side panel.
import { around, morph, parse } from "./dom.js";
import { listen, releaseRows, showLost } from "./live.js";
import { showLocalTimes } from "./zone.js";

/** The header that asks the server for the overlay alone. */
export const OVERLAY_ONLY = { "Klamm-Part": "overlay" };

let loading = new AbortController();
let shownPage = pageOf(new URL(location.href));
/** @type {Element | null} */
let opener = null;

/**
 * The page below the overlay, like `Url::page` on the server.
 * @param {URL} url
 * @returns {string}
 */
function pageOf(url) {
  const pairs = [...url.searchParams].filter(([key]) => key !== "record");
  const dialog = pairs.findIndex(([key]) => key === "do");
  return `${url.pathname}?${new URLSearchParams(dialog < 0 ? pairs : pairs.slice(0, dialog))}`;
}

function closeOverlay() {
  /** @type {HTMLElement | null} */ (document.querySelector("#overlay [data-close]"))?.click();
}

/** Makes a dialog modal, and moves the focus into the overlay or back to where it was. */
export function presentOverlay() {
  const record = new URL(location.href).searchParams.get("record");
  for (const link of document.querySelectorAll("a")) {
    if (!link.matches(".row-link[href*='record=']")) continue;
    link.ariaCurrent = new URL(link.href).searchParams.get("record") === record ? "true" : null;
  }
  const shown = document.querySelector("#overlay > *");
  if (shown instanceof HTMLDialogElement) {
    shown.removeAttribute("open");
    shown.showModal();
    shown.querySelector("[role=alert]")?.scrollIntoView({ block: "center" });
    shown.onclose = closeOverlay;
  } else {
    const target = shown ?? opener;
    if (target instanceof HTMLElement) target.focus({ preventScroll: true });
  }
}

/** @param {Node} overlay */
function replaceOverlay(overlay) {
  const place = document.getElementById("overlay");
  if (!place || (!place.firstElementChild && !overlay.hasChildNodes())) return;
  if (!place.contains(document.activeElement)) opener = document.activeElement;
  place.replaceChildren(...overlay.childNodes);
  presentOverlay();
  releaseRows();
}

/**
 * Shows `url`, which has the path of the current page.
 * @param {URL} url
 * @param {"push" | "replace" | "none"} entry What happens to the browser's history.
 * @param {boolean} isAgain Whether to load the page even if it is the current one.
 */
export async function show(url, entry, isAgain = false) {
  loading.abort();
  loading = new AbortController();
  const { signal } = loading;
  const isOverlay = pageOf(url) === shownPage && !isAgain;
  let html = "";
  if (!isOverlay || url.searchParams.has("do") || url.searchParams.has("record")) {
    try {
      const response = await fetch(url, { signal, headers: isOverlay ? OVERLAY_ONLY : {} });
      if (!response.ok || response.redirected) return location.assign(url);
      html = await response.text();
    } catch {
      if (!signal.aborted) showLost(true);
      return;
    }
  }
  if (entry === "push") history.pushState(null, "", url);
  if (entry === "replace") history.replaceState(null, "", url);
  if (isOverlay) return replaceOverlay(parse(html));

  const page = new DOMParser().parseFromString(html, "text/html");
  const [old, fresh] = [document.getElementById("main"), page.getElementById("main")];
  if (!old || !fresh) return location.reload();
  showLocalTimes(page);
  morph(old, fresh);
  // A field follows the URL, unless the user is typing in it.
  for (const form of old.querySelectorAll("form")) {
    if (entry === "none" || !form.contains(document.activeElement)) form.reset();
  }
  document.title = page.title;
  shownPage = pageOf(url);
  replaceOverlay(page.getElementById("overlay") ?? parse(""));
  listen();
}

/** @param {MouseEvent} event */
function follow(event) {
  if (event.defaultPrevented || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  const link = around(event, "a[href], button, summary, input, select");
  if (!link) {
    const rowLink = around(event, "tr, li")?.querySelector(".row-link");
    if (rowLink instanceof HTMLElement && getSelection()?.isCollapsed) rowLink.click();
  } else if (link instanceof HTMLAnchorElement && link.closest("#main, #overlay")) {
    const url = new URL(link.href);
    if (url.origin !== location.origin || url.pathname !== location.pathname || url.hash) return;
    event.preventDefault();
    void show(url, "push").then(() => link.hasAttribute("data-top") && scrollTo(0, 0));
  }
}

/**
 * Moves the side panel to the record above or below.
 * @param {KeyboardEvent} event
 */
function step(event) {
  const direction = { ArrowUp: -1, ArrowDown: 1 }[event.key];
  if (!direction || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  // Fields and boxes that scroll need these keys themselves.
  if (around(event, "dialog, input, select, textarea, .panel [tabindex='0']")) return;
  const links = [...document.querySelectorAll(".row-link[href*='record=']")];
  const at = links.findIndex((link) => link.ariaCurrent);
  const next = links[at + direction];
  if (at < 0 || !(next instanceof HTMLAnchorElement)) return;
  event.preventDefault();
  // The mark moves at once, so that a second key counts before the panel has arrived.
  links[at].ariaCurrent = null;
  next.ariaCurrent = "true";
  next.focus();
  void show(new URL(next.href), "replace");
}

export function watchLinks() {
  document.addEventListener("keydown", step);
  document.addEventListener("click", follow);
  addEventListener("popstate", () => void show(new URL(location.href), "none"));
  document.addEventListener("keydown", (event) => {
    if (event.key === "Escape" && !document.querySelector("dialog[open]")) closeOverlay();
  });
}
