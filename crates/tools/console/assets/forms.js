// Applies filters, renews the preview of a dialog while the user types, and sends its change.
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

/**
 * Posts a dialog's fields, and renews its preview. The page stays, so a cut network loses nothing that was typed.
 * @param {HTMLFormElement} form
 * @param {boolean} isApplied
 */
async function post(form, isApplied = false) {
  if (form.ariaBusy) return;
  previewing.abort();
  previewing = new AbortController();
  const body = new URLSearchParams(fieldsOf(form));
  if (isApplied) {
    body.set("apply", "1");
    form.ariaBusy = "true";
  }
  let answer = parse("");
  try {
    const response = await fetch(targetOf(form), {
      method: "POST",
      headers: OVERLAY_ONLY,
      body,
      signal: previewing.signal,
    });
    // The finished dialog leaves the history, so that Back doesn't open it again.
    if (response.redirected) return location.replace(response.url);
    answer = parse(await response.text());
  } catch {
    // The old preview stays.
  }
  const [old, fresh] = [form, answer].map((root) => root.querySelector("#preview"));
  if (old && fresh) morphChildren(old, fresh);
  if (!isApplied) return;
  form.ariaBusy = null;
  const failure = answer.querySelector("#failure, .entrance p") ?? form.querySelector("template")?.content;
  form.querySelector("#failure")?.replaceChildren(...(failure?.cloneNode(true).childNodes ?? []));
  form.querySelector("[role=alert]")?.scrollIntoView({ block: "center" });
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
  void post(button.form);
}

export function watchForms() {
  document.addEventListener("click", fill);
  document.addEventListener("keydown", keepText);
  document.addEventListener("input", (event) => {
    const form = around(event, "form[data-filter], form[data-preview]");
    if (!(form instanceof HTMLFormElement) || around(event, "[data-on-enter]")) return;
    form.querySelector("#failure")?.replaceChildren();
    clearTimeout(timer);
    const act = () => (form.hasAttribute("data-filter") ? filter(form, "replace") : post(form));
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
      event.preventDefault();
      void post(form, true);
    }
  });
  // The second half of a double click, or a held Enter, must not confirm a plan that the first has just brought up.
  document.addEventListener(
    "click",
    (event) => event.detail > 1 && around(event, "[name=apply]") && event.preventDefault(),
  );
  document.addEventListener("keydown", (event) => {
    if (event.repeat && event.key === "Enter" && around(event, ".change :is(input, button)")) event.preventDefault();
  });
}
