// What the script does for every dialog. `console_plans.rs` of the cluster tests compares each dialog with its effect.
import assert from "node:assert/strict";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { until } from "../lib/processes.js";
import { dialogOf, see } from "../lib/stage.js";

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "a dialog survives a cut network, asks again about a new plan, and leaves the history",
    isShort: true,
    async run(stage) {
      const node = stage.own(await Nodes.start({ count: 1 }));
      await node.run("topic create orders --partitions 1");
      const page = await stage.open(`${stage.own(await startConsole(node)).origin}/topic?name=orders`);
      const { dialog, preview, field, press } = dialogOf(page);
      await page.getByRole("link", { name: "Produce" }).click();
      await field("Key").fill("e");
      await field("Value").fill("typed with care");
      await see(preview, "15 bytes to partition 0");

      await page.context().setOffline(true);
      await press("Produce");
      await see(dialog.getByRole("alert"), "hasn't answered");
      assert.equal(await field("Value").inputValue(), "typed with care");
      await page.context().setOffline(false);

      await node.run("topic alter orders --partitions 3");
      await press("Produce");
      await see(dialog, "Nothing was changed yet", "to partition 2");
      assert.equal(await node.run("consume orders --from-beginning -e"), "");
      await press("Produce");
      await see(page.getByRole("status"), "Wrote offset 0 of partition 2");
      await page.goBack();
      await page.waitForURL("/topic?name=orders");
      assert.equal(await dialog.count(), 0);
    },
  },
  {
    name: "a consent appears as soon as the plan needs it",
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      await cluster.run("topic create story.secret --partitions 1");
      await cluster.run("acl allow story-reader read --topic story.public");
      await cluster.run("topic delete story.secret");
      const page = await stage.open(`${origin}/topics?do=undelete-topic&topic=story.secret`);
      const { dialog, preview, field, press } = dialogOf(page);
      await field("Name").fill("story.public");
      await see(preview, "accept this above", "story-reader may read");
      await inspectPage(stage, page);
      await dialog.getByLabel("Accept the new readers").check();
      await see(preview, "--accept-new-readers");
      await press("Undelete");
      await see(page.getByRole("status"), "Undeleted topic story.public");

      await page.goto("/access?do=create-user");
      await field("Name").fill("story-reader");
      await dialog.getByLabel("Give the user the ACLs").check();
      await see(preview, "--keep-acls");
      await cluster.run("topic delete story.public --purge");
    },
  },
  {
    name: "change a topic and a group in any cluster",
    isForKafka: true,
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      const topic = "story.any";
      await cluster.run(`topic create ${topic} --partitions 1`);
      await until("a record", () => cluster.run(`produce ${topic} first`).then(() => true));
      await cluster.run(`group reset-offsets story-group --topic ${topic} --to-earliest --execute`);
      const page = await stage.blank(origin);
      const { dialog, preview, press } = dialogOf(page);
      const open = (/** @type {string} */ query) => page.goto(`/topics?do=${query}&topic=${topic}&group=story-group`);
      const apply = async (/** @type {string} */ name) => {
        await press(name);
        await page.waitForURL((url) => !url.searchParams.has("do"));
      };
      /** @type {(query: string, part: string) => Promise<unknown>} */
      const shows = (query, part) =>
        until(part, async () => (await cluster.run(`${query} -o json`)).replace(/\s/g, "").includes(part));

      await open("produce");
      await dialog.getByRole("textbox", { name: "Value" }).fill("second");
      await see(preview, "6 bytes to partition 0");
      assert.equal((await preview.innerText()).includes("can't check the change"), Boolean(stage.kafka));
      await apply("Produce");
      await shows(`topic describe ${topic}`, '"endOffset":2');

      await open("reset-offsets");
      await dialog.getByLabel("Reset to").selectOption("latest");
      await see(preview, "skip 2 records");
      await apply("Reset");
      await shows("group describe story-group", '"committed":2');

      await open("edit-config&key=retention.ms");
      await dialog.getByRole("textbox", { name: "Value" }).fill("30 min");
      await see(preview, "whole segments", stage.kafka ? "can't tell" : "deletes none of 2 records");
      await inspectPage(stage, page);
      await apply("Save");
      await shows(`topic describe ${topic}`, "1800000");

      await open("empty-topic");
      await see(preview, "up to 2 records");
      await dialog.getByLabel("to confirm").fill(topic);
      await apply("Empty");
      await shows(`topic describe ${topic}`, '"startOffset":2');

      await open("add-partitions");
      await dialog.getByLabel("in total").fill("100000000");
      await see(preview, "The cluster refuses");
      await dialog.getByLabel("in total").fill("2");
      await see(preview, "Adds 1 partition");
      await apply("Add");
      await shows(`topic describe ${topic}`, '"partitionCount":2');

      await open("delete-group");
      await dialog.getByLabel("to confirm").fill("story-group");
      await apply("Delete");
      await see(page.getByRole("status"), "Deleted group story-group");
      await open("delete-topic");
      await see(preview, stage.kafka ? "can't be undone" : "can be undeleted");
      await dialog.getByLabel("to confirm").fill(topic);
      await apply("Delete");
      await until("the deletion", async () => !(await cluster.run("topic list")).includes(topic));
    },
  },
];
