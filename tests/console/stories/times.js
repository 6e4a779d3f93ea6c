// Shown and typed times, in browsers far from UTC.
import assert from "node:assert/strict";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { records, see } from "../lib/stage.js";

/** Each record's time in UTC, and as Berlin shows it: in summer, twice in the hour that repeats, and in winter. */
const TIMES = Object.entries({
  "2024-07-01T10:00:00.001Z": "2024-07-01 12:00:00.001",
  "2024-10-27T00:30:00.000Z": "2024-10-27 02:30:00.000+02:00",
  "2024-10-27T01:30:00.000Z": "2024-10-27 02:30:00.000+01:00",
  "2024-12-28T22:17:05.954Z": "2024-12-28 23:17:05.954",
});

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "paste a row's time in another time zone",
    async run(stage) {
      const cluster = stage.own(await Nodes.start({ count: 1 }));
      const { origin } = stage.own(await startConsole(cluster));
      await cluster.run("topic create night --partitions 1 --config retention.ms=-1");
      const lines = TIMES.map(([timestamp], offset) => JSON.stringify({ timestamp, value: `record ${offset}` }));
      await cluster.run("produce night --input json", lines.join("\n"));
      await cluster.run("group reset-offsets late --topic night --to-latest --execute");

      // A link without a zone is in UTC.
      const link = `${origin}/topic?name=night&from=time&start=2024-07-01+11:00`;
      const page = await stage.open(link, { timezoneId: "Europe/Berlin" });
      const field = page.locator("#message-start");
      await see(records(page).first(), "record 1");
      assert.equal(await field.inputValue(), "2024-07-01 11:00 UTC");
      await see(page.locator("#menu"), "Europe/Berlin");
      await inspectPage(stage, page);
      for (const [offset, [, shown]] of TIMES.entries()) {
        await field.fill(shown);
        await field.press("Enter");
        await see(records(page).first(), `record ${offset}`, shown);
      }

      const colleague = await stage.open(page.url(), { timezoneId: "America/New_York" });
      await see(records(colleague).first(), "record 3", "2024-12-28 17:17:05.954");
      await colleague.getByRole("button", { name: "Use UTC" }).click();
      await see(records(colleague).first(), "2024-12-28 22:17:05.954");
      assert.equal(await colleague.locator("#message-start").inputValue(), "2024-12-28 23:17:05.954 Europe/Berlin");
      await colleague.locator("#message-start").fill("2024-10-27 01:30");
      await colleague.keyboard.press("Enter");
      await see(records(colleague).first(), "record 2");

      await page.goto("/group?name=late");
      await page.getByRole("link", { name: "Reset offsets" }).first().click();
      const dialog = page.getByRole("dialog");
      await dialog.getByLabel("Reset to").selectOption("time");
      const time = dialog.getByRole("textbox", { name: "Time" });
      await time.fill("2024-10-27 02:30");
      await see(dialog, "comes twice in Europe/Berlin");
      await time.fill("2024-12-28 23:17:05.954");
      await see(dialog, "read 1 record again", "(Europe/Berlin)", "2024-12-28T22:17:05.954Z");
      await inspectPage(stage, page);
      await time.press("Enter");
      await see(page.getByRole("status"), "Reset the offsets of late");
      assert.match(await cluster.run("group describe late"), /night +0 +3 /);
    },
  },
];
