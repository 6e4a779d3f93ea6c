// Lag, trends, queues, and a reset.
import assert from "node:assert/strict";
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
    name: "tell a healthy, a lagging and a stalled group apart",
    isReading: true,
    async run(stage) {
      const page = await stage.open(`${(await stage.shop()).origin}/groups`);
      await see(rowOf(page, "billing"), "keeps up");
      await see(rowOf(page, "analytics"), /\d min/, "falling behind");
      await see(rowOf(page, "warehouse-sync"), /\d\d min/, "stalled");
      await page.getByRole("searchbox").pressSequentially("analy");
      await rowOf(page, "billing").waitFor({ state: "detached" });
      await page.getByRole("link", { name: "analytics", exact: true }).click();
      await see(page.locator("#group-partitions"), "web.clickstream", "analytics-3");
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
