// Lists in a cluster with very many topics and groups.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { Nodes, startConsole } from "../lib/cluster.js";
import { until } from "../lib/processes.js";
import { loaded } from "../lib/stage.js";
import { inOpenWindow, pageCost, rounds, timeRow } from "./figures.js";

const TOPICS_AT_ONCE = 500;

/**
 * @param {number} bytes
 * @param {number} value
 */
function integer(bytes, value) {
  const buffer = Buffer.alloc(bytes);
  buffer.writeIntBE(value, 0, bytes);
  return buffer;
}

/** @param {string} value */
const text = (value) => Buffer.concat([integer(2, value.length), Buffer.from(value)]);

/**
 * An OffsetCommit request of version 2, for offset 0 of the topic's first partition. Clients need a connection or a
 * second for each group, which is too slow for 10,000.
 * @param {string} group
 * @param {string} topic
 */
function commitRequest(group, topic) {
  const header = [integer(2, 8), integer(2, 2), integer(4, 0), text("bench")];
  const withoutMember = [integer(4, -1), text(""), Buffer.alloc(8, 0xff)];
  const partition = [integer(4, 1), integer(4, 0), Buffer.alloc(8), text("")];
  const request = Buffer.concat([...header, text(group), ...withoutMember, integer(4, 1), text(topic), ...partition]);
  return Buffer.concat([integer(4, request.length), request]);
}

/**
 * Creates topics with one partition, and a group for each. One group in a hundred has a lag.
 * @param {Nodes} nodes
 * @param {number} size
 */
async function fill(nodes, size) {
  const topics = Array.from({ length: size }, (_, index) => `team-${index % 40}.events-${index}`);
  for (let at = 0; at < size; at += TOPICS_AT_ONCE) {
    const names = topics.slice(at, at + TOPICS_AT_ONCE);
    await nodes.run(["topic", "create", ...names, "--replication-factor", "1", "--timeout", "60s"]);
  }
  for (let at = 0; at < size; at += 100) await nodes.run(`produce ${topics[at]} unread`);
  // The first commit creates the topic of offsets.
  await nodes.run(`group reset-offsets service-0 --topic ${topics[0]} --to-earliest --execute`);
  const requests = Buffer.concat(topics.map((topic, index) => commitRequest(`service-${index}`, topic)));
  // Each broker gets all commits, and accepts those of its own groups.
  const sockets = nodes.bootstrap.split(",").map((server) => connect(Number(server.split(":")[1]), "127.0.0.1"));
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  for (const socket of sockets) socket.resume().write(requests);
  const admin = nodes.client("bench").admin();
  await admin.connect();
  await until("all groups", async () => (await admin.listGroups()).groups.length === size);
  await admin.disconnect();
  for (const socket of sockets) socket.destroy();
}

/**
 * The times until a page has its rows, and all their values. It then closes the page and its console.
 * @param {import("../lib/stage.js").Stage} stage
 * @param {import("playwright-core").Page} page
 */
async function firstList(stage, page) {
  const age = () => page.evaluate(() => performance.now());
  const { ms } = await pageCost(page);
  await page.waitForFunction(() => Boolean(document.querySelector("tbody .row-link")));
  const shown = await age();
  await loaded(page);
  const values = await age();
  const [navigation] = await page.requests();
  const html = await (await navigation.response())?.text();
  // Rows that came by the event stream weren't there when the page was first painted.
  const rows = html?.includes('class="row-link') ? ms : shown;
  await stage.clear();
  return { rows, values };
}

/**
 * @param {import("../lib/stage.js").Stage} stage
 * @param {number} count
 * @param {number} size
 */
export async function lists(stage, count, size) {
  const nodes = await Nodes.start();
  await fill(nodes, size);
  for (const [noun, sorted] of [
    ["topics", "-size"],
    ["groups", "name"],
  ]) {
    const name = `${size.toLocaleString("en")} ${noun}`;
    const newConsole = async () => `${stage.own(await startConsole(nodes)).origin}/${noun}`;
    const cold = await rounds(count, async () => firstList(stage, await stage.open(await newConsole())));
    const [rows, values] = [cold.map((it) => it.rows), cold.map((it) => it.values)];
    timeRow(`${name}: the rows, from a new console`, 500, rows);
    timeRow(`${name}: all values of these rows`, undefined, values);
    const later = await rounds(count, async () => firstList(stage, await inOpenWindow(stage, await newConsole())));
    const laterRows = later.map((it) => it.rows);
    timeRow(`${name}: the rows, from a new console, in a window that is already open`, 500, laterRows);

    const page = await stage.open(await newConsole());
    await loaded(page);
    const views = ["", `?sort=${sorted}`, "?q=-7", "?page=2"];
    const warm = await rounds(count * views.length, async (round) => {
      await page.goto(`/${noun}${views[round % views.length]}`);
      const { ms } = await pageCost(page);
      assert.ok((await page.locator("tbody .row-link").count()) > 0, `${page.url()} has no rows`);
      return ms;
    });
    timeRow(`${name}: sorted, filtered or paged, in a console in use`, 500, warm);
    await stage.clear();
  }
  await nodes.stop();
}
