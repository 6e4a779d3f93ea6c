// Reading, searching and following records.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import kafkajs from "kafkajs";
import { klamm } from "../lib/processes.js";
import { records, search, see } from "../lib/stage.js";

/** Markup that would open an alert if it became an element. An alert fails the story. */
const MARKUP = `"'><script>alert(1)</script><img src=x onerror=alert(2)>`;

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "find a topic with Ctrl-K, search it, and share the link to a record",
    isShort: true,
    isReading: true,
    async run(stage) {
      const { origin } = await stage.shop();
      const page = await stage.open(origin);
      await page.keyboard.press("Control+k");
      await page.keyboard.type("orders");
      await page.keyboard.press("Enter");
      await page.waitForURL("/topic?name=orders");
      await records(page).nth(49).waitFor();
      const times = await page
        .locator("#message-rows time")
        .evaluateAll((all) => all.map((it) => it.getAttribute("datetime")));
      assert.deepEqual(times, times.toSorted().reverse(), "the newest record comes first");

      const hits = await search(page, "value.id=ord-100007");
      // The shop's producer isn't idempotent, so a retry may have written the order twice.
      assert.ok(hits.length > 0 && hits.every((hit) => hit.includes("ord-100007")), hits.join("\n"));
      await records(page).first().click();
      await page.waitForURL(/record=/);
      const colleague = await stage.open(page.url());
      await see(colleague.getByRole("complementary"), "ord-100007", "trace-id", "klamm consume orders");
      await colleague.keyboard.press("Escape");
      await colleague.getByRole("complementary").waitFor({ state: "detached" });
    },
  },
  {
    name: "new records appear live",
    isShort: true,
    isReading: true,
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      await cluster.run("topic create story.live --partitions 3");
      const page = await stage.open(`${origin}/topic?name=story.live`);
      await see(page.locator("main"), "No records");
      await page.getByRole("link", { name: "Live" }).click();
      await page.getByRole("link", { name: "Stop live" }).waitFor();
      for (const value of ["the-first", "the-second"]) {
        await cluster.run(`produce story.live ${value}`);
        await see(records(page).first(), value);
      }
      assert.equal(await records(page).count(), 2);
    },
  },
  {
    name: "markup and broken UTF-8 stay text",
    isShort: true,
    isReading: true,
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      const broken = Buffer.concat([Buffer.from("broken "), Buffer.from([0xc3, 0x28, 0xff]), Buffer.from(MARKUP)]);
      await cluster.run("topic create story.markup --partitions 1");
      const producer = cluster.client("story").producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner });
      await producer.connect();
      const messages = [
        { key: MARKUP, value: MARKUP, headers: { [MARKUP]: MARKUP } },
        { key: "json", value: `{${JSON.stringify(MARKUP)}:[${JSON.stringify(MARKUP)},9007199254740993]}` },
        { key: broken, value: broken, headers: { broken } },
      ];
      await producer.send({ topic: "story.markup", messages });
      await producer.disconnect();
      await cluster.run(["group", "reset-offsets", MARKUP, "--topic", "story.markup", "--to-earliest", "--execute"]);
      await cluster.run(["user", "create", MARKUP], "a password\n");
      const acl = ["--add", "--allow-principal", `User:${MARKUP}`, "--operation", "Read", "--topic", MARKUP];
      await klamm(["kafka-acls", "--bootstrap-server", cluster.bootstrap, ...acl]);

      const name = encodeURIComponent(MARKUP);
      const topic = "/topic?name=story.markup";
      const page = await stage.open(origin + topic);
      const staysText = async (/** @type {string} */ place, text = MARKUP) => {
        await see(page.locator(place), text);
        assert.equal(await page.locator("script:not([type=module]), [onerror], img[src=x]").count(), 0, page.url());
      };
      for (const [path, place, text] of [
        [topic, "#message-rows"],
        [`${topic}&q=alert`, "#message-rows"],
        [`${topic}&record=0-0`, ".panel"],
        [`${topic}&record=0-1`, ".panel", "9007199254740993"],
        [`${topic}&tab=groups`, "main"],
        [`/topic?name=${name}`, "h1"],
        ["/groups", "main"],
        [`/group?name=${name}&do=delete-group&group=${name}`, "dialog.change"],
        ["/access", "main"],
        ["/access?tab=users", "main"],
      ]) {
        await page.goto(path);
        await staysText(place, text);
      }
      await page.keyboard.press("Control+k");
      await page.keyboard.type("script");
      await staysText("#palette ul");

      await page.goto(`${topic}&record=0-2`);
      await staysText(".panel", "Value");
      const download = page.waitForEvent("download");
      await page.getByRole("link", { name: "Download the value" }).click();
      assert.deepEqual(await readFile(await (await download).path()), broken);
    },
  },
  {
    name: "aborted and open transactions are hidden until asked for",
    isReading: true,
    async run(stage) {
      const { origin } = await stage.shop();
      const page = await stage.open(`${origin}/topic?name=invoices`);
      await see(page.locator("#message-status"), "An open transaction holds back");
      assert.equal(await records(page).count(), 30);
      await page.getByLabel("Uncommitted").check();
      await records(page).nth(38).waitFor();
      assert.equal(await records(page).filter({ hasText: "aborted" }).count(), 4);
      assert.equal(await records(page).filter({ hasText: "pending" }).count(), 5);
    },
  },
  {
    name: "find one record among a million",
    isReading: true,
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      await cluster.run("topic create story.million --partitions 6 --replication-factor 1");
      const line = (/** @type {unknown} */ _, /** @type {number} */ n) => `${n}\t{"customer":{"id":${n * 7}}}\n`;
      const lines = Array.from({ length: 1_000_000 }, line).join("");
      await cluster.run(["produce", "story.million", "--key-separator", "\t"], lines);
      const page = await stage.open(`${origin}/topic?name=story.million`);
      // Thousands of other ids contain these digits.
      const hits = await search(page, "value.customer.id=777");
      assert.equal(hits.length, 1);
      assert.match(hits[0], /\s111\s/);
      assert.deepEqual(await search(page, "value.customer.id=778"), []);
    },
  },
];
