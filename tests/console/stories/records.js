// Work with single records: binary keys, long headers, copies and tombstones.
import assert from "node:assert/strict";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { records, search, see } from "../lib/stage.js";

/** @param {import("../lib/stage.js").Stage} stage */
async function oneNode(stage) {
  const cluster = stage.own(await Nodes.start({ count: 1 }));
  return { cluster, origin: stage.own(await startConsole(cluster)).origin };
}

const TRACE = `shop.Declined\n${"\tat shop.Till.charge(Till.java:7)\n".repeat(100)}Caused by: the card has expired`;
const LETTER = {
  keyHex: "00000000000012e7",
  valueHex: "08e725120470616964",
  headers: [
    { name: "kafka_dlt-original-topic", value: "orders" },
    { name: "kafka_dlt-original-offset", valueHex: "00000000000004b0" },
    { name: "kafka_dlt-exception-stacktrace", value: TRACE },
  ],
};

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "read a dead letter, send it again, and empty its topic",
    async run(stage) {
      const { cluster, origin } = await oneNode(stage);
      await cluster.run("topic create orders dead --partitions 1");
      await cluster.run("produce dead --input json", `${JSON.stringify(LETTER)}\n{"value":"newer"}\n`);
      const page = await stage.open(`${origin}/topic?name=dead`);
      const [panel, dialog] = [page.getByRole("complementary"), page.locator("dialog.change")];
      await records(page).first().click();
      await see(panel, "newer");
      await page.keyboard.press("ArrowDown");
      await see(panel, "offset 0", "4839", "1200", "Caused by: the card has expired");
      await panel.getByRole("group", { name: "Show the value as" }).getByRole("link", { name: "Protobuf" }).click();
      await see(panel, '"2": "paid"');
      await inspectPage(stage, page);

      await panel.getByRole("link", { name: "Send again" }).click();
      await see(dialog, "a dead letter from orders");
      await dialog.getByLabel("To topic").fill("orders");
      await see(dialog, "The copy in orders");
      await inspectPage(stage, page);
      await dialog.getByRole("button", { name: "Send" }).click();
      await see(page.getByRole("status"), "Wrote offset 0 of partition 0 in orders");
      const { keyHex, valueHex, headers } = JSON.parse(await cluster.run("consume orders --last 5 -o json"));
      assert.deepEqual({ keyHex, valueHex, headers }, LETTER);

      await page.goto("/topic?name=dead");
      await page.getByRole("link", { name: "Empty topic" }).click();
      await see(dialog, "up to 2", "klamm topic empty dead");
      await inspectPage(stage, page);
      await dialog.getByLabel("to confirm").fill("dead");
      await dialog.getByRole("button", { name: "Empty" }).click();
      await see(page.getByRole("status"), "Emptied topic dead");
      assert.equal(await cluster.run("consume dead --from-beginning -e"), "");

      await cluster.run("group reset-offsets billing --topic orders --to-latest --execute");
      await page.goto("/topic?name=__consumer_offsets");
      assert.match((await search(page, "key.group=billing key.topic=orders")).join(), /"offset":1,/);
    },
  },
  {
    name: "delete a key that librdkafka has placed, and write nothing by accident",
    async run(stage) {
      const { cluster, origin } = await oneNode(stage);
      await cluster.run("topic create customers --partitions 3");
      await cluster.run("produce customers Ann --fixed-key c7 -X partitioner=consistent");
      const page = await stage.open(`${origin}/topic?name=customers&do=produce&topic=customers`);
      const dialog = page.locator("dialog.change");
      await dialog.getByRole("textbox", { name: "Key" }).fill("c7");
      await page.keyboard.press("Enter");
      await see(dialog.getByRole("alert"), "Enter a value");
      await inspectPage(stage, page);

      await dialog.getByRole("textbox", { name: "Value" }).fill("Anne");
      await see(dialog, "--partition 0");
      await page.keyboard.press("Escape");
      await see(dialog, "Press Escape again");
      await dialog.getByLabel("Tombstone").check();
      await see(dialog, "a tombstone to partition 0.", "found in partition 0.");
      await dialog.getByRole("button", { name: "Produce" }).click();
      await see(page.getByRole("status"), "Wrote offset 1 of partition 0");
    },
  },
];
