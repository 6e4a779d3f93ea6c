// Ctrl-K finds any topic, group or node. The key / goes to the page's own search field.
import { around, parse } from "./dom.js";

export function watchPalette() {
  const palette = document.getElementById("palette");
  const [input, list] = [palette?.querySelector("input"), palette?.querySelector("ul")];
  if (!(palette instanceof HTMLDialogElement) || !input || !list) return;
  let asking = new AbortController();
  let answered = Promise.resolve();

  const find = () => {
    asking.abort();
    asking = new AbortController();
    const { signal } = asking;
    answered = fetch(`./find?${new URLSearchParams({ q: input.value })}`, { signal })
      .then(async (response) =>
        list.replaceChildren(response.ok && !response.redirected ? parse(await response.text()) : ""),
      )
      .catch(() => undefined);
  };
  /** @param {Event} event */
  const open = (event) => {
    event.preventDefault();
    palette.showModal();
    input.select();
    find();
  };

  input.addEventListener("input", find);
  document.addEventListener("click", (event) => around(event, "[data-palette]") && open(event));
  document.addEventListener("keydown", (event) => {
    if (event.key === "k" && (event.ctrlKey || event.metaKey)) open(event);
    const search = document.querySelector("#main input[type=search]");
    if (event.key === "/" && search instanceof HTMLElement && !around(event, "input, textarea, select, dialog")) {
      event.preventDefault();
      search.focus();
    }
  });
  palette.addEventListener("keydown", (event) => {
    const links = [...list.querySelectorAll("a")];
    // While the field has the focus, the first link counts as chosen.
    const chosen = Math.max(
      0,
      links.findIndex((link) => link.matches(":focus")),
    );
    if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      event.preventDefault();
      const next = Math.min(chosen + (event.key === "ArrowDown" ? 1 : -1), links.length - 1);
      (next > 0 ? links[next] : input)?.focus();
    } else if (event.key === "Enter" && event.target === input) {
      void answered.then(() => list.querySelector("a")?.click());
    } else if (event.key.length === 1 || event.key === "Backspace") {
      input.focus();
    }
  });
}
