// Lag and its causes, trends, queues, and a reset.
import assert from "node:assert/strict";
import { PHONE } from "../lib/browser.js";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { until } from "../lib/processes.js";
import { rowOf, see } from "../lib/stage.js";

/**
 * Presses Tab until the element has the focus.
 * @param {import("playwright-core").Locator} target
 */
async function tabTo(target) {
  await target.waitFor();
  for (let presses = 0; presses < 60; presses++) {
    if (await target.evaluate((element) => element.matches(":focus"))) return;
    await target.page().keyboard.press("Tab");
  }
  assert.fail(`Tab doesn't reach ${target}`);
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "tell a healthy, a lagging and a stuck group apart",
    isReading: true,
    async run(stage) {
      const page = await stage.open(`${(await stage.shop()).origin}/groups`);
      await see(rowOf(page, "billing"), "keeps up");
      await see(rowOf(page, "analytics"), /\d min/, "falling behind");
      await see(rowOf(page, "warehouse-sync"), /\d\d min/, "stuck");
      await see(rowOf(page, "nightly-export"), "no members");
      await page.getByRole("searchbox").pressSequentially("analy");
      await rowOf(page, "billing").waitFor({ state: "detached" });
      await page.getByRole("link", { name: "analytics", exact: true }).click();
      await see(page.locator("#group-partitions"), "web.clickstream", "analytics-3");
    },
  },
  {
    name: "find the record at which a consumer is stuck, and delete the offsets of an old topic",
    async run(stage) {
      const node = stage.own(await Nodes.start({ count: 1 }));
      await node.run("topic create orders --partitions 6");
      await node.run("topic create old --partitions 1");
      await node.run("produce old", "unread\n");
      await until("a coordinator", () =>
        node.run("group reset-offsets billing --topic old --topic orders --to-earliest --execute"),
      );
      await node.run("produce orders --partition 0", "fine\n");
      await node.run("produce orders --partition 3", "fine\npoison\nfine\n");
      const consumer = node.client("billing-1").consumer({ groupId: "billing", maxWaitTimeInMs: 500 });
      stage.own({ stop: () => consumer.disconnect() });
      await consumer.subscribe({ topic: "orders" });
      await consumer.run({
        autoCommit: false,
        async eachMessage({ topic, partition, message, pause }) {
          if (`${message.value}` === "poison") pause();
          else await consumer.commitOffsets([{ topic, partition, offset: `${Number(message.offset) + 1}` }]);
        },
      });
      const { origin } = stage.own(await startConsole(node));
      const page = await stage.open(origin);
      // A partition is stuck only after 40 s.
      await see(page.locator("main"), "1 group has a problem", "billing (stuck)");
      await inspectPage(stage, page);

      const phone = await stage.open(`${origin}/groups`, { viewport: PHONE });
      await see(rowOf(phone, "billing").locator(".group-brief"), "Stable", "stuck");
      await inspectPage(stage, phone);

      await page.getByRole("link", { name: "billing", exact: true }).first().click();
      const stuck = /orders-3 has been stuck at offset 1 for at least/;
      await see(page.locator("main"), stuck, "No member reads old", "in 1 of 6 partitions");
      await see(rowOf(page, "orders-3"), "stuck");
      assert.match(await node.run("group describe billing -o json"), stuck);
      await inspectPage(stage, page);

      await page.getByRole("link", { name: "Delete these offsets" }).click();
      const dialog = page.getByRole("dialog");
      await see(dialog, "klamm group delete-offsets billing --topic old");
      await inspectPage(stage, page);
      await dialog.getByRole("textbox").fill("old");
      await dialog.getByRole("button", { name: "Delete", exact: true }).click();
      await see(page.getByRole("status"), "Deleted the offsets of billing in old");
      await page.getByText("No member reads old").waitFor({ state: "detached" });

      await page.getByRole("link", { name: "Show the record" }).click();
      await see(page.getByRole("complementary"), "Partition 3, offset 1", "poison");
    },
  },
  {
    name: "a stopped nightly job is no problem until it loses records",
    async run(stage) {
      const node = stage.own(await Nodes.start({ count: 1 }));
      await node.run("topic create orders --partitions 2");
      const old = JSON.stringify({ value: "unread", timestamp: Date.now() - 9 * 3_600_000 });
      await node.run("produce orders --partition 0 --input json", `${old}\n`.repeat(7));
      await node.run("produce orders --partition 1", "without a commit\n");
      await until("a coordinator", () => node.run("group reset-offsets nightly -t orders:0 --to-earliest --execute"));
      const page = await stage.open(stage.own(await startConsole(node)).origin);
      const groups = page.locator("#troubled-groups");
      await see(groups.locator(".plain"), "Stopped, with records waiting: nightly (9 h");
      // A busy machine makes clients wait, which has a headline of its own.
      await see(page.locator(".headline"), /The cluster is healthy|Nothing has failed/);
      assert.equal(await groups.locator(".warning").count(), 0);
      await inspectPage(stage, page);

      await groups.getByRole("link", { name: "nightly" }).click();
      await see(page.locator("main"), /Behind\s*9 h/, /Lag in records\s*7/, "Not checked: the lag in orders-1");
      await inspectPage(stage, page);

      await node.run("topic empty orders --yes");
      await node.run("produce orders --partition 0 --input json", old);
      await page.goto("/");
      await see(page.locator(".headline.warning"), "1 group has a problem");
      await see(groups.locator(".warning"), "nightly (missed records)");
    },
  },
  {
    name: "undo two wrong resets, and bring a deleted group back",
    async run(stage) {
      const node = stage.own(await Nodes.start({ count: 1 }));
      await node.run("topic create orders --partitions 1");
      await node.run("produce orders", "record\n".repeat(10));
      for (const offset of [6, 0, 10]) {
        await until("a reset", () => node.run(`group reset-offsets billing -t orders --to-offset ${offset} --execute`));
      }
      const committed = async () => (await node.run("group describe billing")).match(/orders +0 +(\d+)/)?.[1];
      const { origin } = stage.own(await startConsole(node));
      const page = await stage.open(`${origin}/group?name=billing`);
      const dialog = page.getByRole("dialog");
      await page.getByRole("link", { name: "Undo" }).click();
      await see(dialog, "read 10 records again", "klamm group undo billing --at");
      await dialog.getByLabel("Back to before").selectOption({ index: 1 });
      await see(dialog, "read 4 records again");
      await inspectPage(stage, page);
      await dialog.getByRole("button", { name: "Undo" }).click();
      await see(page.getByRole("status"), "Brought back the offsets of billing");
      assert.equal(await committed(), "6");

      await node.run("group delete billing");
      await page.goto("/groups");
      const deleted = page.locator("#deleted-groups");
      await see(deleted, "billing");
      await inspectPage(stage, page);
      await deleted.getByRole("link", { name: "Undo" }).click();
      await dialog.getByRole("button", { name: "Undo" }).click();
      await deleted.getByText("billing").waitFor({ state: "detached" });
      assert.equal(await committed(), "6");
    },
  },
  {
    name: "see a queue's records in flight and its dead letters",
    async run(stage) {
      const page = await stage.open(`${(await stage.shop()).origin}/group?name=email-workers`);
      await see(page.locator("#group-in-flight"), /acquired/i);
      await see(page.locator("main"), "klamm group redrive email-workers");
      await page.getByRole("link", { name: "dlq.emails" }).first().click();
      await page.locator("#message-rows > tr").nth(6).click();
      await see(page.getByRole("complementary"), "__dlq.errors.group", "email-workers");
    },
  },
  {
    name: "find the record that holds up its key in an ordered queue",
    async run(stage) {
      const node = stage.own(await Nodes.start({ count: 1 }));
      await node.run("topic create jobs --partitions 1");
      await node.run("config alter group workers -c klamm.share.order=key -c klamm.share.retry.delay.ms=300000");
      await until("a coordinator", () =>
        node.run("group reset-offsets workers --share --topic jobs --to-earliest --execute"),
      );
      await node.run("produce jobs --fixed-key customer-7", "poison\nsecond\nthird\n");
      await node.run("consume jobs --share --group workers --max-messages 1 --acknowledge release");
      const { origin } = stage.own(await startConsole(node));
      const page = await stage.open(`${origin}/group?name=workers`);
      const blockers = page.locator("#group-blockers");
      await see(blockers, "jobs-0", "2 records", /delayed/i);
      await see(page.locator("#group-settings"), "by key", "holds up its key");
      assert.doesNotMatch(await page.content(), /customer-7/);
      await inspectPage(stage, page);
      await inspectPage(stage, await stage.open(page.url(), { viewport: PHONE }));

      await blockers.getByRole("link", { name: "0", exact: true }).click();
      await see(page.getByRole("complementary"), "Partition 0, offset 0", "poison");
    },
  },
  {
    name: "reset a group by keyboard alone",
    isShort: true,
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      await cluster.run("topic create story.reset --partitions 1");
      await cluster.run("produce story.reset", "record\n".repeat(10));
      await cluster.run("group reset-offsets replay --topic story.reset --to-latest --execute");
      const committed = async () => (await cluster.run("group describe replay")).match(/story\.reset +0 +(\d+)/)?.[1];

      const page = await stage.open(`${origin}/groups?q=replay`);
      const { keyboard } = page;
      await tabTo(page.getByRole("link", { name: "replay", exact: true }));
      await keyboard.press("Enter");
      await page.waitForURL("/group?name=replay");
      await tabTo(page.getByRole("link", { name: "Reset offsets" }));
      await keyboard.press("Enter");
      const dialog = page.getByRole("dialog");
      await see(dialog, "read 10 records again");
      await tabTo(dialog.getByLabel("Reset to"));
      await keyboard.type("Shift");
      await tabTo(dialog.getByRole("textbox", { name: "Records" }));
      await keyboard.type("-3");
      await see(dialog, "read 3 records again", /--shift-by[= ]-3/);
      assert.equal(await committed(), "10", "the preview changes nothing");
      await keyboard.press("Enter");
      await see(page.getByRole("status"), "Reset the offsets of replay");
      assert.equal(await committed(), "7");
    },
  },
];
