// Applies filters and renews the preview of a dialog while the user types.
import { around, morphChildren, parse } from "./dom.js";
import { OVERLAY_ONLY, show } from "./navigation.js";

const TYPING_PAUSE_MS = 150;

let timer = 0;
let previewing = new AbortController();

/**
 * @param {HTMLFormElement} form
 * @returns {string[][]}
 */
function fieldsOf(form) {
  return [...new FormData(form)].map(([name, value]) => [name, String(value)]);
}

/**
 * A form's attribute, because a field named `action` would hide the property.
 * @param {HTMLFormElement} form
 * @returns {URL}
 */
function targetOf(form) {
  return new URL(form.getAttribute("action") ?? "", location.href);
}

/**
 * @param {HTMLFormElement} form
 * @param {"push" | "replace"} entry
 */
function filter(form, entry) {
  const url = targetOf(form);
  url.search = new URLSearchParams(fieldsOf(form).filter(([, value]) => value)).toString();
  void show(url, entry, true);
}

/** @param {HTMLFormElement} form */
async function preview(form) {
  previewing.abort();
  previewing = new AbortController();
  const { signal } = previewing;
  const request = { method: "POST", headers: OVERLAY_ONLY, body: new URLSearchParams(fieldsOf(form)), signal };
  // After a failure the old preview stays. Applying the change then shows the error.
  const html = await fetch(targetOf(form), request)
    .then((response) => response.text())
    .catch(() => "");
  const [old, fresh] = [form.querySelector("#preview"), parse(html).getElementById("preview")];
  if (old && fresh) morphChildren(old, fresh);
}

/**
 * Asks before Escape closes a dialog with a typed text.
 * @param {KeyboardEvent} event
 */
function keepText(event) {
  const form = document.querySelector("dialog[open] form[data-preview]");
  const asked = form?.querySelector("#discard");
  asked?.remove();
  if (!form || asked || event.key !== "Escape") return;
  if (![...form.querySelectorAll("textarea")].some((area) => area.value)) return;
  event.preventDefault();
  const textContent = "Press Escape again to discard what you have typed.";
  const question = Object.assign(document.createElement("p"), { id: "discard", role: "alert", textContent });
  form.querySelector(".buttons")?.before(question);
  question.scrollIntoView({ block: "nearest" });
}

/**
 * Puts a button's example into the field that it names.
 * @param {MouseEvent} event
 */
function fill(event) {
  const button = around(event, "[data-fill]");
  if (!(button instanceof HTMLButtonElement) || !button.form) return;
  const field = button.form.elements.namedItem(button.dataset.fill ?? "");
  if (!(field instanceof HTMLInputElement || field instanceof HTMLTextAreaElement)) return;
  field.value = field instanceof HTMLInputElement ? button.value.replace(/\n\s+|\n/g, "") : button.value;
  field.setSelectionRange(0, 0);
  field.focus();
  void preview(button.form);
}

export function watchForms() {
  document.addEventListener("click", fill);
  document.addEventListener("keydown", keepText);
  document.addEventListener("input", (event) => {
    const form = around(event, "form[data-filter], form[data-preview]");
    if (!(form instanceof HTMLFormElement) || around(event, "[data-on-enter]")) return;
    clearTimeout(timer);
    const act = () => (form.hasAttribute("data-filter") ? filter(form, "replace") : preview(form));
    timer = setTimeout(act, around(event, "select, [type=checkbox], [type=radio]") ? 0 : TYPING_PAUSE_MS);
  });
  document.addEventListener("submit", (event) => {
    const form = event.target;
    if (!(form instanceof HTMLFormElement)) return;
    clearTimeout(timer);
    if (form.hasAttribute("data-filter")) {
      event.preventDefault();
      filter(form, "push");
    } else if (form.hasAttribute("data-preview")) {
      // A double click must not apply a change twice.
      if (form.ariaBusy) event.preventDefault();
      form.ariaBusy = "true";
    }
  });
  addEventListener("pageshow", () => document.querySelector("form[aria-busy]")?.removeAttribute("aria-busy"));
}
