// Checks a page as it is now: with axe in light and dark, and at a phone's width.
import { axeFindings, DESKTOP, overflows, PHONE } from "./browser.js";

/**
 * A live update in the middle of a check can cause a finding. So only findings that come again count.
 * @param {() => Promise<string[]>} check
 */
const confirmed = async (check) => ((await check()).length === 0 ? [] : check());

/**
 * Adds the findings to the story's faults.
 * @param {import("./stage.js").Stage} stage
 * @param {import("playwright-core").Page} page
 */
export async function inspectPage(stage, page) {
  /**
   * @param {string} view
   * @param {() => Promise<string[]>} check
   */
  const report = async (view, check) => {
    for (const finding of await confirmed(check)) stage.faults.push(`${page.url()}, ${view}: ${finding}`);
  };
  // Without motion, no colour is measured halfway through its change.
  await page.emulateMedia({ colorScheme: "light", reducedMotion: "reduce" });
  await report("light", () => axeFindings(page));
  await report("desktop", () => overflows(page));
  await page.emulateMedia({ colorScheme: "dark" });
  await report("dark", () => axeFindings(page, ["color-contrast", "link-in-text-block"]));
  await page.setViewportSize(PHONE);
  await report("phone", () => overflows(page));
  await report("phone", () => axeFindings(page, ["scrollable-region-focusable", "link-name", "button-name"]));
  await page.setViewportSize(DESKTOP);
}
