// What the pointer does: the cursor of a chart, linked elements, and buttons that copy.
import { around } from "./dom.js";
import { localTime } from "./zone.js";

const COPIED_MS = 1500;

const cursor = document.createElement("div");
const reading = cursor.appendChild(document.createElement("span"));

/** @param {PointerEvent} event */
function moveCursor(event) {
  const chart = around(event, "svg.chart");
  /** @type {[number, number, string][]} Each point's place in thousandths of the width, its time, and its value. */
  const points = JSON.parse(chart?.dataset.points ?? "[]");
  cursor.hidden = points.length === 0;
  if (!chart || cursor.hidden) return;
  const box = chart.getBoundingClientRect();
  const at = ((event.clientX - box.left) / box.width) * 1000;
  const [x, ms, value] = points.reduce((best, point) =>
    Math.abs(point[0] - at) < Math.abs(best[0] - at) ? point : best,
  );
  reading.textContent = `${value} at ${localTime(new Date(ms))}`;
  cursor.className = x > 500 ? "to-left" : "";
  const left = box.left + (x / 1000) * box.width;
  Object.assign(cursor.style, { left: `${left}px`, top: `${box.top}px`, height: `${box.height - 20}px` });
}

/**
 * Gives `data-linked` to all elements that have the same `data-link` as the one below the pointer.
 * @param {Event} event
 */
function markLinked(event) {
  for (const marked of document.querySelectorAll("[data-linked]")) marked.removeAttribute("data-linked");
  const link = around(event, "[data-link]")?.dataset.link;
  if (!link) return;
  for (const peer of document.querySelectorAll(`[data-link="${CSS.escape(link)}"]`))
    peer.setAttribute("data-linked", "");
}

/** @param {Event} event */
async function copy(event) {
  const button = around(event, "[data-copy]");
  if (!button) return;
  const given = button.dataset.copy ?? "";
  const text = button.hasAttribute("data-is-link") ? new URL(`.${given}`, location.href).href : given;
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    // Without TLS and beyond loopback, browsers have no clipboard for scripts.
    prompt("Copy this text:", text);
    return;
  }
  button.dataset.copied = "";
  setTimeout(() => delete button.dataset.copied, COPIED_MS);
}

export function watchPointer() {
  Object.assign(cursor, { id: "cursor", hidden: true, ariaHidden: "true" });
  document.body.append(cursor);
  document.addEventListener("pointermove", moveCursor);
  addEventListener("scroll", () => (cursor.hidden = true), { passive: true });
  document.addEventListener("pointerover", markLinked);
  document.addEventListener("click", (event) => void copy(event));
}
