// The language of the search, columns, and the download of the hits.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { records, search, see } from "../lib/stage.js";

const START = Date.parse("2024-01-31T11:00:00Z");
/** One record a minute. Its key is its number, as Java's LongSerializer writes it. */
const LINES = [
  { value: String.raw`{"name":"\u0418\u0432\u0430\u043d","total":250}` },
  { value: '{"name":"=1+1","total":99.5}', headers: [{ name: "source", value: "web" }] },
  { valueHex: "08ff01" },
  { value: null },
].map((record, n) => JSON.stringify({ ...record, keyHex: `${n}`.padStart(16, "0"), timestamp: START + n * 60_000 }));

/**
 * @param {import("playwright-core").Page} page
 * @param {string} name The link's text.
 */
async function download(page, name) {
  const [file] = await Promise.all([page.waitForEvent("download"), page.getByRole("link", { name }).click()]);
  return { name: file.suggestedFilename(), text: await readFile(await file.path(), "utf8") };
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "narrow a search, add columns, and download the hits",
    async run(stage) {
      const nodes = stage.own(await Nodes.start({ count: 1, settings: ["log.retention.ms=-1"] }));
      for (const topic of ["mixed", "copy", "many"]) await nodes.run(`topic create ${topic} --partitions 1`);
      await nodes.run("produce mixed --input json", LINES.join("\n"));
      const { origin } = stage.own(await startConsole(nodes));
      const page = await stage.open(`${origin}/topic?name=mixed`, { timezoneId: "Europe/Berlin" });
      const status = page.locator("#message-status");

      const all = await download(page, "JSON lines");
      assert.equal(all.name, "mixed.jsonl");
      await nodes.run("produce copy --input json", all.text);
      const copied = await nodes.run("consume copy --from-beginning -e -o json");
      assert.equal(copied.trim(), all.text.replaceAll('"mixed"', '"copy"').trim());

      assert.equal((await search(page, "иван OR is:tombstone")).length, 2);
      assert.equal((await search(page, "key>=1 -key=2")).length, 2);
      assert.deepEqual(await search(page, "total=250"), []);
      await see(status, "contains the text “total=250”", "write value.total=250", "1 value is binary");
      assert.equal((await search(page, "value.total>50")).length, 2);
      await see(status, "is a number above 50", "1 value isn't JSON");

      await page.getByText("Options:").click();
      await page.getByLabel("Columns").fill("name, header.source");
      await page.keyboard.press("Enter");
      await see(page.locator("td.added"), "Иван", "web");
      await inspectPage(stage, page);
      const sheet = await download(page, "CSV");
      assert.equal(sheet.name, "mixed-incomplete-unreadable-records.csv");
      assert.match(sheet.text, /,"'=1\+1","web"\r\n"This file is incomplete/);

      await page.getByLabel("End time").fill("2024-01-31 12:00");
      await page.keyboard.press("Enter");
      await see(status, "1 hit", "up to 2024-01-31 12:00:00");
      await page.getByLabel("Show keys as").selectOption("hex");
      await see(records(page), "0000000000000000");

      await nodes.run("produce many", "x\n".repeat(10_001));
      await page.goto("/topic?name=many&q=x");
      await see(status, /10,001 hits, 1 to 50 on this page|hits or more, 1 to 50/);
      await page.getByRole("link", { name: "Older" }).click();
      await see(status, "51 to 100 on this page");
      await page.goto("/topic?name=many");
      const cut = await download(page, "JSON lines");
      // A busy machine may reach the limit of time first.
      const limit = cut.text.trim().split("\n").length === 10_000 ? "record" : "search";
      assert.equal(cut.name, `many-incomplete-${limit}-limit.jsonl`);
    },
  },
];
