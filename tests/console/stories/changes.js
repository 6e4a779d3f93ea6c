// Changes through dialogs, with and without script.
import assert from "node:assert/strict";
import { startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { until } from "../lib/processes.js";
import { records, rowOf, see } from "../lib/stage.js";

/**
 * Creates a topic, produces a record, and deletes the topic.
 * @param {import("../lib/stage.js").Stage} stage
 * @param {string} topic
 * @param {boolean} javaScriptEnabled
 */
async function lifeOfTopic(stage, topic, javaScriptEnabled) {
  const { cluster, origin } = await stage.shop();
  const page = await stage.open(`${origin}/topics`, { javaScriptEnabled });
  const dialog = page.locator("dialog.change");
  const press = (/** @type {string} */ name) => dialog.getByRole("button", { name, exact: true }).click();

  await page.getByRole("link", { name: "Create topic" }).click();
  await dialog.getByLabel("Name").fill(topic);
  await dialog.getByLabel("Partitions").fill("2");
  if (!javaScriptEnabled) await press("Preview");
  await see(dialog, `klamm topic create ${topic} --partitions 2`);
  await press("Create");
  await see(page.getByRole("status"), `Created topic ${topic}`);

  await page.getByRole("link", { name: "Produce" }).click();
  await dialog.getByRole("textbox", { name: "Key" }).fill("greeting");
  await dialog.getByRole("textbox", { name: "Value" }).fill("grüezi");
  if (!javaScriptEnabled) await press("Preview");
  await see(dialog, "Writes a value of 7 bytes");
  await press("Produce");
  await page.waitForURL((url) => url.searchParams.has("record"));
  assert.equal(await cluster.run(`consume ${topic} --last 5 --key`), "greeting\tgrüezi\n");

  await page.goto(`/topic?name=${topic}`);
  await page.getByRole("link", { name: "Delete topic" }).click();
  await dialog.getByLabel("to confirm").fill("another-name");
  await press("Delete");
  await dialog.getByRole("alert").waitFor();
  assert.ok((await cluster.run("topic list")).includes(topic));
  await dialog.getByLabel("to confirm").fill(topic);
  await press("Delete");
  await see(page.getByRole("status"), `Deleted topic ${topic}`);
  await until("the deletion", async () => !(await cluster.run("topic list")).includes(topic));
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  { name: "create, fill and delete a topic", run: (stage) => lifeOfTopic(stage, "story.script", true) },
  { name: "create, fill and delete a topic without script", run: (stage) => lifeOfTopic(stage, "story.plain", false) },
  {
    name: "undelete a topic whose name is taken",
    async run(stage) {
      const { cluster, origin } = await stage.shop();
      const topic = "story.undo";
      await cluster.run(`topic create ${topic} --partitions 1`);
      await cluster.run(`produce ${topic} precious`);
      const page = await stage.open(`${origin}/topics?do=delete-topic&topic=${topic}`);
      const dialog = page.locator("dialog.change");
      await see(dialog, "It can be undeleted for");
      await dialog.getByLabel("to confirm").fill(topic);
      await dialog.getByRole("button", { name: "Delete", exact: true }).click();
      await see(page.getByRole("status"), `Deleted topic ${topic}`);
      await cluster.run(`topic create ${topic} --partitions 1`);
      await cluster.run(`produce ${topic} newer`);

      await page.getByRole("checkbox", { name: "Deleted topics" }).check();
      await page.locator("tr", { hasText: topic }).getByRole("link", { name: "Undelete" }).click();
      await see(dialog, `A topic ${topic} exists`);
      await dialog.getByLabel("Set a newer topic aside").check();
      await see(dialog, `klamm topic undelete ${topic}`, "--replace", "The newer topic is set aside");
      await see(dialog, "records: up to 1 in 1 partition(s)", "retention: removes 0");
      await inspectPage(stage, page);
      await dialog.getByRole("button", { name: "Undelete", exact: true }).click();
      await see(page.getByRole("status"), `Undeleted topic ${topic}`);
      await see(records(page), "precious");
      await page.goto("/topics?deleted=1");
      await see(page.locator("main"), `A replaced topic ${topic} is set aside`, "klamm log rescue");
      await inspectPage(stage, page);
      await cluster.run(`log discard ${topic} --yes`);
      await cluster.run(`topic delete ${topic} --purge`);
    },
  },
  {
    name: "filter, search and open a record without script",
    isReading: true,
    async run(stage) {
      const page = await stage.open(`${(await stage.shop()).origin}/topics`, { javaScriptEnabled: false });
      await page.getByRole("searchbox").fill("orde");
      await page.getByRole("button", { name: "Apply" }).click();
      await page.waitForURL(/q=orde/);
      assert.equal(await rowOf(page, "payments").count(), 0);
      await page.getByRole("link", { name: "orders", exact: true }).click();
      await page.getByRole("searchbox").fill("key=ord-100007");
      await page.getByRole("button", { name: "Search", exact: true }).click();
      await page.waitForURL(/q=key/);
      const wait = page.getByRole("link", { name: "Wait for the records" });
      await wait.or(records(page)).first().waitFor();
      if (await wait.isVisible()) await wait.click();
      await records(page).getByRole("link").first().click();
      await see(page.getByRole("complementary"), "ord-100007", "trace-id");
    },
  },
  {
    name: "a console without --write offers no changes",
    isReading: true,
    async run(stage) {
      const { origin } = stage.own(await startConsole((await stage.shop()).cluster, { write: false }));
      const page = await stage.open(origin);
      for (const path of ["/topics", "/group?name=billing", "/topic?name=orders&do=delete-topic&topic=orders"]) {
        await page.goto(path);
        await see(page.locator("nav"), "Turned off");
        assert.equal(await page.locator("main a[href*='do='], dialog.change").count(), 0, path);
      }
    },
  },
];
