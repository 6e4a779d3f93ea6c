// What ten open tabs cost a producer.
import assert from "node:assert/strict";
import { startConsole } from "../lib/cluster.js";
import { median, rounds, row } from "./figures.js";

const TABS = [
  "/",
  "/",
  "/topics",
  "/topic?name=orders&live=1",
  "/topic?name=measured&live=1",
  "/topic?name=measured&tab=partitions",
  "/groups",
  "/group?name=analytics",
  "/nodes",
  "/transactions",
];

/**
 * Loads a page and reads its event stream, as a visible tab does. A browser would take the producer's two cores.
 * @param {string} url
 * @param {AbortSignal} signal
 */
async function openTab(url, signal) {
  const events = (await (await fetch(url)).text()).match(/data-events="([^"]+)"/)?.[1];
  assert.ok(events, `${url} names no event stream`);
  const stream = await fetch(new URL(events.replaceAll("&amp;", "&"), url), { signal });
  assert.ok(stream.ok && stream.body, `status ${stream.status} for the events of ${url}`);
  const tab = { isOpen: true };
  const close = () => {
    tab.isOpen = false;
  };
  stream.body.pipeTo(new WritableStream()).then(close, close);
  return tab;
}

/**
 * @param {import("../lib/cluster.js").Nodes} nodes
 * @param {number} count
 * @param {number} seconds
 */
export async function tenTabs(nodes, count, seconds) {
  await nodes.run("topic create measured --partitions 12");
  /** @param {string[]} paths */
  const p99With = async (paths) => {
    const site = await startConsole(nodes);
    const closing = new AbortController();
    const tabs = await Promise.all(paths.map((path) => openTab(site.origin + path, closing.signal)));
    const result = await nodes.run(`bench latency --topic measured --warm-up 1s --duration ${seconds}s --output json`);
    assert.ok(tabs.every(({ isOpen }) => isOpen));
    closing.abort();
    await site.stop();
    return /** @type {number} */ (JSON.parse(result).latencyMs.p99);
  };
  // The order alternates, so that a drift of the machine hits both sides.
  const pairs = await rounds(count, async (round) => {
    if (round % 2 === 0) return { none: await p99With([]), ten: await p99With(TABS) };
    return { ten: await p99With(TABS), none: await p99With([]) };
  });
  const [none, ten] = [pairs.map((pair) => pair.none), pairs.map((pair) => pair.ten)];
  const spread = (/** @type {number[]} */ values) =>
    `${median(values).toFixed(2)} ms (${Math.min(...values).toFixed(2)} to ${Math.max(...values).toFixed(2)})`;
  const growth = (median(ten) / median(none) - 1) * 100;
  row(`produce p99 at 2,000 records/s without tabs, in ${count} pairs of rounds`, "", spread(none));
  const percent = `${growth < 0 ? "" : "+"}${Math.round(growth)} %`;
  row("the same with the event streams of ten tabs", "+10 %", `${spread(ten)}, ${percent}`, growth <= 10);
}
