// Killed nodes. These stories have clusters of their own.
import assert from "node:assert/strict";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { freePort, until } from "../lib/processes.js";
import { rowOf, see } from "../lib/stage.js";

/** On a busy machine, the nodes may be short of CPU. */
const WELL = /All is well|Nothing has failed/;

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "kill a broker and see its leaders move",
    isShort: true,
    async run(stage) {
      const nodes = stage.own(await Nodes.start());
      const page = await stage.open(stage.own(await startConsole(nodes)).link);
      await nodes.run("topic create orders --partitions 12");
      const leaders = (/** @type {string} */ place) => page.locator(`${place} .squares .lead`).count();
      await until("four leaders on broker 1", async () => (await leaders("#node-1")) === 4);

      await nodes.kill(1);
      await see(page.locator("main"), "broker 1 left:", "got a new leader", "Broker 1 is down.", "Problems");
      // The events and the picture come from separate polls, which may ask different brokers.
      await until("the moved leaders", async () => (await leaders("#node-1")) === 0 && (await leaders("main")) === 12);
      await inspectPage(stage, page);

      nodes.startNode(1);
      await see(page.locator("main"), "broker 1 returned", WELL);
    },
  },
  {
    name: "without a majority, the overview counts both dead nodes and says that writes fail",
    async run(stage) {
      const nodes = stage.own(await Nodes.start());
      const page = await stage.open(stage.own(await startConsole(nodes)).link);
      await nodes.run("topic create orders --partitions 6");
      await nodes.kill(2);
      await see(page.locator("main"), "Broker 2 is down.");
      await nodes.kill(3);
      await see(page.locator("main"), "2 of 3 brokers can't be reached", "acks=all fail in 6 of 6", "1 of 3");
      await inspectPage(stage, page);
    },
  },
  {
    name: "the events tell what happened before the console ran",
    async run(stage) {
      const nodes = stage.own(await Nodes.start());
      await nodes.run("topic create orders --partitions 6");
      await nodes.run("config alter topic orders --config retention.ms=3600000");
      await nodes.kill(2);
      await until("the crash", async () => (await nodes.run("cluster events")).includes("broker 2 left"));
      nodes.startNode(2);
      const page = await stage.open(stage.own(await startConsole(nodes)).link);
      await page.getByRole("link", { name: "All events" }).click();
      const list = page.locator("#history");
      await see(list, "broker 2 left", "broker 2 returned", "got a new leader", "has kept events since");
      await inspectPage(stage, page);

      await page.getByLabel("Kind").selectOption("config");
      await see(list, "--kind config", "set retention.ms=3600000 of topic orders", "User:ANONYMOUS");
      assert.equal(await list.locator("li").count(), 1);
      await page.getByLabel("Since").fill("1798553840");
      await page.getByLabel("Since").press("Enter");
      await see(list, "Since:", "seconds");
    },
  },
  {
    name: "without the cluster, the last data stays, and the page recovers",
    async run(stage) {
      const node = stage.own(await Nodes.start({ count: 1 }));
      const page = await stage.open(`${stage.own(await startConsole(node)).origin}/topics`);
      await see(page.locator("main"), "klamm topic create");
      await inspectPage(stage, page);
      await node.run("topic create before");
      await rowOf(page, "before").waitFor();

      await node.kill(1);
      const banner = page.getByText("The cluster hasn't responded");
      await banner.waitFor();
      assert.ok(await rowOf(page, "before").isVisible());
      await inspectPage(stage, page);

      node.startNode(1);
      await banner.waitFor({ state: "hidden" });
      await until("a new topic", () => node.run("topic create after --if-not-exists").then(() => true));
      await rowOf(page, "after").waitFor();
    },
  },
  {
    name: "when the console's node dies, the page says so, and connects again",
    async run(stage) {
      const ports = [await freePort(), await freePort(), await freePort()];
      const settings = (/** @type {number} */ id) => [`klamm.console.listener=127.0.0.1:${ports[id - 1]}`];
      const nodes = stage.own(await Nodes.start({ settings }));
      const link = `http://127.0.0.1:${ports[0]}/`;
      await until("the node's console", async () => WELL.test(await (await fetch(link)).text()));
      const page = await stage.open(link);
      await see(page.locator("main"), WELL);

      await nodes.kill(1);
      const banner = page.getByText("Disconnected from the console.");
      await banner.waitFor();
      await see(page.locator("main"), "3 brokers are up");
      await inspectPage(stage, page);

      nodes.startNode(1);
      await banner.waitFor({ state: "hidden" });
      await nodes.run("topic create after");
      await see(page.locator("main"), "created topic after");
    },
  },
];
