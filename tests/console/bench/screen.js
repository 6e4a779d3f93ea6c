// How soon things are on the screen: the first page, a new record, a failover and the hits of a search.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";
import { startConsole } from "../lib/cluster.js";
import { TOPICS } from "../lib/shop.js";
import { search, see } from "../lib/stage.js";
import { inOpenWindow, median, pageCost, rounds, row, timeRow } from "./figures.js";

/** @typedef {import("../lib/stage.js").Stage} Stage */
/** @typedef {import("../lib/cluster.js").Nodes} Nodes */

/**
 * The time from the start of `cause` to the first frame in which the element has the text.
 * @param {import("playwright-core").Page} page
 * @param {string} selector
 * @param {string} text
 * @param {() => Promise<unknown>} cause
 */
async function untilShown(page, selector, text, cause) {
  const shown = page.waitForFunction(
    ([selector, text]) => document.querySelector(selector)?.textContent?.includes(text) && Date.now(),
    [selector, text],
  );
  // The cause must come at any point between two polls.
  await sleep(300 + Math.random() * 300);
  const start = Date.now();
  await cause();
  return Number(await (await shown).jsonValue()) - start;
}

/**
 * @param {Stage} stage
 * @param {Nodes} nodes
 * @param {number} count
 */
export async function firstPage(stage, nodes, count) {
  const costs = await rounds(count, async () => {
    const cost = await pageCost(await stage.open(stage.own(await startConsole(nodes)).link));
    await stage.clear();
    return cost;
  });
  const durations = costs.map(({ ms }) => ms);
  timeRow("first page: a new console, an empty browser cache", 200, durations);
  const later = await rounds(count, async () => {
    const { ms } = await pageCost(await inOpenWindow(stage, stage.own(await startConsole(nodes)).link));
    await stage.clear();
    return ms;
  });
  timeRow("the same in a window that is already open", 200, later);
  const size = median(costs.map(({ bytes }) => bytes)) / 1000;
  row("its size, with style and script", "100 kB", `${Math.round(size)} kB`, size <= 100);
}

/**
 * @param {Stage} stage
 * @param {Nodes} nodes
 * @param {number} count
 */
export async function newRecord(stage, nodes, count) {
  const page = await stage.open(`${stage.own(await startConsole(nodes)).origin}/topic?name=returns&live=1`);
  const producer = nodes.client("bench").producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
  await producer.connect();
  const durations = await rounds(count, (round) => {
    const value = `record ${round}.`;
    return untilShown(page, "#message-rows", value, () => producer.send({ topic: "returns", messages: [{ value }] }));
  });
  await producer.disconnect();
  timeRow("a new record on the screen", 1000, durations);
}

/**
 * @param {Stage} stage
 * @param {Nodes} nodes
 * @param {number} count
 */
export async function failover(stage, nodes, count) {
  const page = await stage.open(stage.own(await startConsole(nodes)).link);
  const durations = await rounds(count, async (round) => {
    const id = 1 + (round % 3);
    await see(page.locator("#headline"), "every partition is in sync");
    await nodes.run("cluster elect");
    const duration = await untilShown(page, "#events", `broker ${id} left:`, () => nodes.kill(id));
    await see(page.locator("#headline"), `Broker ${id} is down.`);
    nodes.startNode(id);
    return duration;
  });
  await see(page.locator("#headline"), "every partition is in sync");
  timeRow("a failover on the screen, from `kill -9`", 1000, durations);
}

/**
 * @param {Stage} stage
 * @param {Nodes} nodes
 * @param {number} count
 * @param {number} records
 */
export async function searchSpeed(stage, nodes, count, records) {
  const orders = Array.from({ length: 20_000 }, () => TOPICS[0].record(Date.now()));
  const lines = orders.map(({ key, value }) => `${key}\t${value}\n`).join("");
  await nodes.run("topic create haystack --partitions 6 --replication-factor 1");
  await rounds(records / orders.length, () => nodes.run(["produce", "haystack", "--key-separator", "\t"], lines));
  const megabytes = (Buffer.byteLength(lines) * records) / orders.length / 1e6;

  const page = await stage.open(stage.own(await startConsole(nodes)).link);
  // No record matches. But all contain the text EUR, so the second search must parse each one.
  for (const text of ["unobtainium", "value.customer.city=EUR"]) {
    const speeds = await rounds(count, async () => {
      await page.goto("/topic?name=haystack");
      // The first action on a page loads Playwright's own script, which isn't part of the search.
      await page.getByRole("searchbox").fill(text);
      const start = performance.now();
      assert.deepEqual(await search(page, text), []);
      return megabytes / ((performance.now() - start) / 1000);
    });
    const what = `search for \`${text}\` in ${Math.round(megabytes)} MB of JSON orders`;
    row(what, "200 MB/s", `${Math.round(median(speeds))} MB/s`, median(speeds) >= 200);
  }
}
