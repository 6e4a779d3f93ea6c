// The table of results.
import { setTimeout as sleep } from "node:timers/promises";

/** Chromium goes on building a new window's own controls after its tab is ready, on the same cores. */
const WINDOW_START_MS = 1000;

/** @param {number[]} values */
export const median = (values) => values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];

/**
 * Prints one line of the table.
 * @param {string} what
 * @param {string} goal
 * @param {string} measured
 * @param {boolean} [isMet] Left out if there is no goal.
 */
export function row(what, goal, measured, isMet) {
  console.log(`| ${what} | ${goal} | ${measured} | ${isMet === undefined ? "" : isMet ? "yes" : "**no**"} |`);
}

/**
 * Prints the median and the slowest of some durations. The median must meet the goal.
 * @param {string} what
 * @param {number | undefined} goalMs
 * @param {number[]} durations
 */
export function timeRow(what, goalMs, durations) {
  const measured = `${Math.round(median(durations))} ms (slowest of ${durations.length}: ${Math.round(Math.max(...durations))})`;
  row(what, goalMs ? `${goalMs} ms` : "", measured, goalMs ? median(durations) <= goalMs : undefined);
}

/**
 * Runs a measurement several times, one after the other.
 * @template T
 * @param {number} count
 * @param {(round: number) => Promise<T>} measure
 */
export async function rounds(count, measure) {
  const results = [];
  for (let round = 0; round < count; round++) results.push(await measure(round));
  return results;
}

/**
 * The time from the start of the page's navigation until it is loaded and painted, and the bytes that it took.
 * @param {import("playwright-core").Page} page
 */
export async function pageCost(page) {
  const cost = await page.waitForFunction(() => {
    const [document] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
    const [paint] = performance.getEntriesByName("first-contentful-paint");
    const assets = /** @type {PerformanceResourceTiming[]} */ (performance.getEntriesByType("resource"));
    if (!paint || !document.loadEventEnd) return undefined;
    const bytes = [document, ...assets].reduce((sum, entry) => sum + entry.transferSize, 0);
    return { ms: Math.max(paint.startTime, document.loadEventEnd), bytes };
  });
  return /** @type {{ms: number, bytes: number}} */ (await cost.jsonValue());
}

/**
 * Opens a URL in a new browser profile, once its window has started.
 * @param {import("../lib/stage.js").Stage} stage
 * @param {string} url
 */
export async function inOpenWindow(stage, url) {
  const page = await stage.blank(url);
  await sleep(WINDOW_START_MS);
  await page.goto(url);
  return page;
}
