// Records with schemas, subjects and refusals, for a user of `klamm dev --secure` who may read one topic.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchFolder, serve } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { klamm } from "../lib/processes.js";
import { records, rowOf, search, see } from "../lib/stage.js";

const FIELDS = [
  { name: "id", type: "long" },
  { name: "state", type: { type: "enum", name: "State", symbols: ["NEW", "PAID"] } },
];
const NOTE = { name: "note", type: ["null", "string"], default: null, doc: "<img src=x>" };

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "records with schemas are decoded and found, and a user sees only the own subjects",
    async run(stage) {
      const options = "--secure --nodes 1 --free-ports --quiet --stop-with-stdin --console-port 0".split(" ");
      const dev = stage.own(await serve(["dev", "--data", scratchFolder(), ...options]));
      const config = dev.output().match(/^command\.config=(.*)$/m)?.[1] ?? "";
      const run = (/** @type {string} */ line, input = "") =>
        klamm([...line.split(" "), "--command-config", config, "--timeout", "60s"], input);
      const register = (/** @type {string} */ subject, /** @type {string} */ ending, /** @type {string} */ text) => {
        const file = join(scratchFolder(), `schema.${ending}`);
        writeFileSync(file, text);
        return run(`schema register ${subject} ${file}`);
      };
      await register("salaries-value", "json", '{"type":"object","title":"Secret"}');
      await register("orders-key", "proto", 'syntax = "proto3"; message Key { string shop = 1; }');
      for (const fields of [FIELDS, [...FIELDS, NOTE]]) {
        await register("orders-value", "avsc", JSON.stringify({ type: "record", name: "Order", fields }));
      }
      await run("topic create orders --partitions 1 -c klamm.schema.value=content");
      await run("user create ann", "a password\n");
      await run("acl allow ann read --topic orders");
      const produce = (/** @type {object} */ order) =>
        run('produce orders --schema --key-schema --fixed-key {"shop":"Graz"}', JSON.stringify(order));
      await produce({ id: 7, state: "NEW" });
      await produce({ id: 8, state: "PAID", note: "<script>" });

      const page = await stage.open(`${dev.origin}/topic?name=orders&live=1`);
      const main = page.locator("main");
      await page.getByLabel("User").fill("ann");
      await page.getByLabel("Password").fill("a password");
      await page.getByRole("button", { name: "Sign in" }).click();
      await see(records(page), "PAID", "shop", "<script>");
      await produce({ id: 424242, state: "NEW" });
      await see(records(page), "424242");

      await page.goto("/topic?name=orders");
      assert.equal((await search(page, "value.state=NEW key.shop=Graz")).length, 2);
      await page.goto("/topic?name=orders&record=0-1");
      await see(page.locator("#overlay > *"), "decoded", "PAID");
      await inspectPage(stage, page);
      await page.getByRole("link", { name: "schema 4" }).click();
      await page.getByRole("link", { name: "orders-value, version 2" }).click();
      await page.locator("#against").getByRole("link", { name: "1" }).click();
      await see(page.locator("ins"), NOTE.doc);
      await see(main, "1 line added, 0 removed", "BACKWARD");
      await inspectPage(stage, page);

      await page.goto("/schemas");
      await see(rowOf(page, "orders-key"), "Protobuf");
      assert.ok(!(await page.content()).includes("salaries"));
      await inspectPage(stage, page);
      for (const path of ["/schema?subject=salaries-value", "/schema?id=1"]) {
        await page.goto(path);
        await see(main, "Not allowed");
      }

      await page.goto("/topic?name=orders&tab=schemas");
      await see(main, "orders-value", "None are reported");
      await assert.rejects(run("produce orders text"), /orders-value/);
      await see(page.locator(".misfit"), "Refused", "orders-value", "klamm-cli");
      await inspectPage(stage, page);
    },
  },
];
