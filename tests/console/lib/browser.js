// Debian's Chromium, and the checks that every page must pass.
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { chromium } from "playwright-core";
import { PATIENCE_MS } from "./processes.js";

/** @typedef {import('playwright-core').Page} Page */

/** With these flags, the browser contacts nothing but loopback. */
const FLAGS = [
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-quic",
  "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1 , EXCLUDE localhost",
];

export const DESKTOP = { width: 1400, height: 900 };
export const PHONE = { width: 360, height: 740 };

/** Starts the browser. With `desktopFonts`, pages get Inter as the system's font. */
export function launch({ desktopFonts = false } = {}) {
  const paths = (process.env.PATH ?? "").split(delimiter).map((folder) => join(folder, "chromium"));
  const executablePath = paths.find((path) => existsSync(path));
  if (!executablePath) throw new Error("chromium isn't on PATH");
  const fonts = desktopFonts ? { FONTCONFIG_FILE: fileURLToPath(new URL("../fonts.conf", import.meta.url)) } : {};
  return chromium.launch({ executablePath, args: FLAGS, env: { ...process.env, ...fonts } });
}

/**
 * Opens a browser profile for one console. Script errors, refusals by the Content-Security-Policy, alerts and requests
 * to another origin are added to `faults`.
 * @param {import('playwright-core').Browser} browser
 * @param {string} origin
 * @param {string[]} faults
 * @param {import('playwright-core').BrowserContextOptions} options
 * @param {string[]} others Further origins that the profile may visit.
 */
export async function openProfile(browser, origin, faults, options = {}, others = []) {
  const profile = await browser.newContext({ baseURL: origin, viewport: DESKTOP, ...options });
  profile.setDefaultTimeout(PATIENCE_MS);
  profile.on("weberror", (error) => faults.push(`script error: ${error.error().stack}`));
  profile.on("console", (message) => {
    // Chromium also logs each status from 400 and each broken connection. Stories cause both on purpose.
    const isFault = message.type() === "error" && !message.text().startsWith("Failed to load resource");
    if (isFault) faults.push(`error in the browser's log: ${message.text()}`);
  });
  profile.on("dialog", (dialog) => {
    faults.push(`a script opened a dialog: ${dialog.message()}`);
    return dialog.dismiss();
  });
  profile.on("request", (request) => {
    const url = new URL(request.url());
    if (url.protocol !== "data:" && ![origin, ...others].includes(url.origin))
      faults.push(`request to another origin: ${url}`);
  });
  profile.on("response", (response) => {
    const isAsset = ["script", "stylesheet", "image", "font"].includes(response.request().resourceType());
    if (isAsset && response.status() >= 400) faults.push(`status ${response.status()} for ${response.url()}`);
  });
  return profile;
}

/**
 * What axe finds on the page, one line for each element.
 * @param {Page} page
 * @param {string[]} [rules] Only these rules.
 */
export async function axeFindings(page, rules) {
  if (!(await page.evaluate("Boolean(window.axe)"))) await page.evaluate(axe.source);
  const options = { resultTypes: ["violations"], ...(rules ? { runOnly: rules } : {}) };
  /** @type {import('axe-core').Result[]} */
  const violations = await page.evaluate(`axe.run(${JSON.stringify(options)}).then((all) => all.violations)`);
  return violations.flatMap(({ id, nodes }) =>
    nodes
      .slice(0, 3)
      .map((node) => `axe ${id}: ${node.html.slice(0, 160)} ${node.failureSummary?.replace(/\s+/g, " ")}`),
  );
}

/**
 * The elements that make the page, or its open dialog, scroll sideways. A table may scroll within its card.
 * @param {Page} page
 */
export function overflows(page) {
  return page.evaluate(() => {
    const width = document.documentElement.clientWidth;
    const isClipped = (/** @type {Element} */ element) => {
      for (let box = element.parentElement; box && !box.matches("body, main, dialog"); box = box.parentElement) {
        if (getComputedStyle(box).overflowX !== "visible") return true;
      }
      return false;
    };
    const outside = [...document.querySelectorAll("body *")].filter(
      (element) =>
        element.checkVisibility() && element.getBoundingClientRect().right > width + 1 && !isClipped(element),
    );
    const found = outside.slice(0, 3).map((element) => `beyond ${width} px: ${element.outerHTML.slice(0, 160)}`);
    const { scrollWidth } = document.documentElement;
    return scrollWidth > width ? [`the page is ${scrollWidth} px wide, not ${width}`, ...found] : found;
  });
}
