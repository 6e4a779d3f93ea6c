// Changes the document in place, so that focus, selection, typed text and open details stay.
import { showLocalTimes } from "./zone.js";

/** Attributes that the user or this script has set. */
const KEPT = new Set(["open", "data-held", "data-copied", "data-linked"]);

/**
 * The nearest element around the event's target that matches the selector.
 * @param {Event} event
 * @param {string} selector
 * @returns {HTMLElement | null}
 */
export function around(event, selector) {
  return event.target instanceof Element ? event.target.closest(selector) : null;
}

/**
 * @param {string} html Markup from the console's server.
 * @returns {DocumentFragment}
 */
export function parse(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  showLocalTimes(template.content);
  return template.content;
}

/**
 * @param {Node} node
 * @returns {string}
 */
function idOf(node) {
  return node instanceof Element ? node.id : "";
}

/**
 * Makes the children of `old` equal to those of `fresh`. Children with an id are matched by it, others by position.
 * @param {ParentNode} old
 * @param {ParentNode} fresh
 */
export function morphChildren(old, fresh) {
  const byId = new Map([...old.children].filter(idOf).map((child) => [child.id, child]));
  const wanted = new Set([...fresh.children].map(idOf));
  for (const [id, child] of byId) if (!wanted.has(id)) child.remove();
  let next = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    const id = idOf(child);
    const match = id ? byId.get(id) : next && !idOf(next) ? next : undefined;
    const kept = match?.nodeName === child.nodeName ? match : child;
    if (kept === next) next = next.nextSibling;
    else old.insertBefore(kept, next);
    if (kept !== child) morph(kept, child);
  }
  while (next) {
    const surplus = next;
    next = next.nextSibling;
    surplus.remove();
  }
}

/**
 * @param {Node} old
 * @param {Node} fresh
 */
export function morph(old, fresh) {
  if (!(old instanceof Element && fresh instanceof Element)) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old.isEqualNode(fresh)) return;
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name) && !KEPT.has(name)) old.removeAttribute(name);
  }
  for (const { name, value } of fresh.attributes) {
    if (old.getAttribute(name) !== value && name !== "open") old.setAttribute(name, value);
  }
  morphChildren(old, fresh);
}
