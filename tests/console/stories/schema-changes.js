// Produce with a topic's schema, and register versions.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Nodes, scratchFolder, serve, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { freePort, klamm } from "../lib/processes.js";
import { dialogOf, see, signIn } from "../lib/stage.js";

/** @typedef {import("playwright-core").Page} Page */

const ITEM = { type: "record", name: "Item", fields: [{ name: "sku", type: "string" }] };
const FIELDS = [
  { name: "id", type: "long" },
  { name: "items", type: { type: "array", items: ITEM } },
];
const PROTO = 'syntax = "proto3"; message Paid { int32 cents = 1; } message Refund { string reason = 1; }';

/** @param {object[]} more */
const order = (...more) => JSON.stringify({ type: "record", name: "Order", fields: [...FIELDS, ...more] });

/**
 * A node with a registry, and the topic `orders` with an Avro schema.
 * @param {import("../lib/stage.js").Stage} stage
 */
async function start(stage) {
  const registry = `127.0.0.1:${await freePort()}`;
  const settings = [`klamm.schema.registry.listener=${registry}`];
  const node = stage.own(await Nodes.start({ count: 1, settings }));
  const file = join(scratchFolder(), "schema");
  /** @type {(subject: string, type: string, text: string) => Promise<string>} */
  const register = (subject, type, text) => {
    writeFileSync(file, text);
    return node.run(["schema", "register", subject, file, "--type", type, "--timeout", "60s"]);
  };
  await node.run("topic create orders --partitions 3");
  await register("orders-value", "avro", order());
  return { node, register, registry: `http://${registry}` };
}

/**
 * Runs the dialog's command, whose quoted words must have no quote in them.
 * @param {Page} page
 */
async function runCommand(page) {
  const words = (await page.locator("#preview [data-copy]").getAttribute("data-copy"))?.match(/'[^']*'|\S+/g) ?? [];
  await klamm(words.slice(1).map((word) => word.replaceAll("'", "")));
}

/**
 * The partition and the bytes of each record.
 * @param {Nodes} node
 * @param {string} topic
 */
async function stored(node, topic) {
  const lines = (await node.run(`consume ${topic} --from-beginning -e -o json`)).split("\n").filter(Boolean);
  return lines.map((line) => {
    const record = JSON.parse(line);
    const hex = (/** @type {string} */ part) => record[`${part}Hex`] ?? Buffer.from(record[part] ?? "").toString("hex");
    return { partition: record.partition, key: hex("key"), value: hex("value") };
  });
}

/** @param {string} topic */
const produceTo = (topic) => `/topic?name=${topic}&do=produce&topic=${topic}`;

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "produce with the topic's schema, from an example",
    isShort: true,
    async run(stage) {
      const { node, register } = await start(stage);
      await register("orders-key", "avro", '"string"');
      const page = await stage.open(stage.own(await startConsole(node)).origin + produceTo("orders"));
      const { dialog, preview, field, press } = dialogOf(page);
      await see(preview, "version 1 of orders-key", "version 1 of orders-value");
      await press("Example value");
      await see(preview, "Writes a value", "--schema");
      assert.deepEqual(Object.keys(JSON.parse(await field("Value").inputValue())), ["id", "items"]);

      await field("Value").fill('{"id": 2, "items": [{"sku": "a"}, {"sku": 5}]}');
      await press("Produce");
      await see(dialog.getByRole("alert"), "doesn't fit version 1 of orders-value", "items[1].sku");

      await field("Value").fill('{\n  "id": 2,\n  "items": [{"sku": "a"}]\n}');
      await field("Key").fill("k");
      await see(preview, "--key-schema");
      await runCommand(page);
      await press("Produce");
      await see(page.getByRole("complementary"), "offset 1", "decoded", "sku");

      await page.goto(produceTo("orders"));
      await field("Key").fill("k");
      await dialog.getByLabel("Tombstone").check();
      await see(preview, "Writes a tombstone", "The key was found in");
      await press("Produce");
      await see(page.getByRole("status"), "Wrote offset 2");
      const all = await stored(node, "orders");
      const record = { partition: all[0].partition, key: "0000000002026b", value: "00000000010402026100" };
      assert.deepEqual(all, [record, record, { ...record, value: "" }]);
    },
  },
  {
    name: "produce with another schema or message, as plain text, and while the registry is down",
    async run(stage) {
      const { node, register } = await start(stage);
      await node.run("topic create events --partitions 1");
      await register("shop.Payment", "protobuf", PROTO);
      await register("events-key", "json", '{"type":"object","properties":{"<img src=x>":{"type":"integer"}}}');
      const page = await stage.open(stage.own(await startConsole(node)).origin + produceTo("events"));
      const { dialog, preview, field, press } = dialogOf(page);
      await dialog.getByText("Schema options").click();
      await field("Protobuf message of the value").fill("Refund");
      await field("Subject of the value").fill("shop.Payment@1");
      await see(preview, "version 1 of shop.Payment");
      await inspectPage(stage, page);
      await press("Example value");
      await press("Example key");
      await see(preview, "--schema=shop.Payment@1", "--message Refund", "reason", "<img src=x>");
      await runCommand(page);
      await press("Produce");
      await see(page.getByRole("complementary"), "offset 1", "reason");
      const [byCommand, byDialog] = await stored(node, "events");
      assert.deepEqual(byDialog, byCommand);

      await page.goto(produceTo("orders"));
      await field("Value").fill('{"id": "seven", "items": []}');
      await see(preview, "doesn't fit");
      await inspectPage(stage, page);
      await dialog.getByText("Schema options").click();
      await dialog.getByLabel("Write the value as plain text").check();
      await see(preview, "orders-value can't read this record");
      await press("Produce");
      await page.getByRole("link", { name: "Send again" }).click();
      await see(preview, "The copy in orders", "orders-value can't read this record");

      const options = `--listen 127.0.0.1:0 --write --registry http://127.0.0.1:${await freePort()}`.split(" ");
      const { origin } = stage.own(await serve(["console", "-b", node.bootstrap, ...options]));
      // Without the script, there is no preview before the first attempt.
      const blind = await stage.open(origin + produceTo("orders"), { javaScriptEnabled: false });
      const other = dialogOf(blind);
      await other.field("Value").fill("text");
      await other.field("Key").press("Enter");
      await see(other.dialog, "couldn't be looked up", "Nothing was changed yet");
      assert.equal((await stored(node, "orders")).length, 1);
      await other.field("Key").press("Enter");
      await see(blind.getByRole("status"), "Wrote offset");
    },
  },
  {
    name: "register a schema after its difference and its compatibility",
    async run(stage) {
      const { node, register } = await start(stage);
      const page = await stage.open(`${stage.own(await startConsole(node)).origin}/schema?subject=orders-value`);
      const { dialog, preview, field, press } = dialogOf(page);
      await page.getByRole("link", { name: "New version" }).click();
      assert.deepEqual(JSON.parse(await field("Schema").inputValue()), JSON.parse(order()));
      await inspectPage(stage, page);
      await press("Register");
      await see(dialog.getByRole("alert"), "already has this schema, as version 1");
      await field("Schema").fill(order({ name: "note", type: "strnig" }));
      await see(preview.locator(".note.bad"), "strnig");
      await field("Schema").fill(JSON.stringify({ ...JSON.parse(order()), doc: "Only a description" }));
      await see(preview, "Only a description", "Compatible.");

      const note = { name: "note", type: "string", doc: "<img src=x>" };
      await field("Schema").fill(order(note));
      await press("Register");
      await see(dialog.getByRole("alert"), "Not compatible", "BACKWARD", "note");
      await see(preview.locator("ins"), note.doc);
      await inspectPage(stage, page);

      await field("Schema").fill(`${order({ ...note, default: "" })}\n`);
      await see(preview, "klamm schema register orders-value schema.avsc", "1 line added, 0 removed");
      await register("orders-value", "avro", order({ name: "rival", type: "int", default: 0 }));
      await press("Register");
      await see(dialog, "Nothing was changed yet", "Compared with version 2");
      await see(preview.locator("del"), "rival");
      const [alert, frame] = [await dialog.getByRole("alert").boundingBox(), await dialog.boundingBox()];
      assert.ok(alert && frame && alert.y + alert.height <= frame.y + frame.height, "the refusal is in view");
      await inspectPage(stage, page);
      await press("Register");
      await see(page.locator("main"), "Registered version 3 of orders-value", note.doc);

      await register("payment", "protobuf", PROTO);
      await node.run("topic create bills");
      await page.goto("/topic?name=bills&tab=schemas");
      const newSubject = page.getByRole("link", { name: "Register schema" });
      await newSubject.waitFor();
      await inspectPage(stage, page);
      await newSubject.click();
      await dialog.getByRole("combobox").selectOption("Protobuf");
      await field("Schema").fill('syntax = "proto3"; import "payment.proto"; message Bill { Paid paid = 1; }');
      await dialog.locator("summary").click();
      await dialog.getByLabel("Registered schemas").fill("payment.proto=payment");
      await see(preview, "first version", "payment.proto=payment@1");
      await press("Register");
      await page.getByRole("link", { name: "New version" }).click();
      await field("Schema").fill((await field("Schema").inputValue()).replace("}", "bool due = 2; }"));
      await see(preview, "1 line added, 0 removed", "payment.proto=payment@1");

      await page.goto("/schemas");
      await newSubject.click();
      await field("Subject").fill("mails-value");
      await dialog.getByRole("combobox").selectOption("JSON Schema");
      await field("Schema").fill('{"type":"string","pattern":"(?<=a+)(b)\\\\1"}');
      await see(preview.locator(".note.warning"), "pattern");
      await inspectPage(stage, page);
    },
  },
  {
    name: "only a writer registers a schema, also where visitors share a registry's login",
    async run(stage) {
      const { registry } = await start(stage);
      const options = "--secure --nodes 1 --free-ports --quiet --stop-with-stdin --console-port 0".split(" ");
      const dev = stage.own(await serve(["dev", "--data", scratchFolder(), ...options]));
      const config = dev.output().match(/^command\.config=(.*)$/m)?.[1] ?? "";
      const run = (/** @type {string} */ line, input = "") =>
        klamm([...line.split(" "), "--command-config", config], input);
      await run("topic create read write");
      await run("user create ann", "password of ann\n");
      for (const right of ["read", "write"]) await run(`acl allow ann ${right} --topic ${right}`);
      const withoutLogin = join(scratchFolder(), "client.properties");
      const tls = readFileSync(config, "utf8").match(/^(ssl|bootstrap)\..*$/gm) ?? [];
      writeFileSync(withoutLogin, ["security.protocol=SSL", ...tls].join("\n"));
      const words = `console --listen 127.0.0.1:0 --write --registry ${registry} --command-config`.split(" ");
      for (const { origin } of [dev, stage.own(await serve([...words, withoutLogin]))]) {
        const page = await stage.open(`${origin}/schemas`);
        const { dialog, preview, field, press } = dialogOf(page);
        await signIn(page, "ann");
        await page.getByRole("link", { name: "Register schema" }).click();
        await field("Subject").fill("read-value");
        await field("Schema").fill(order());
        await see(preview, /first version|needs an ACL/);
        await press("Register");
        await see(dialog.getByRole("alert"), /allows Write on .*topic read/);
        await field("Subject").fill("write-value");
        await see(preview, "register write-value");
        await press("Register");
        await see(page.getByRole("status"), "Registered version 1 of write-value");
      }
    },
  },
  {
    name: "a reader registers no schema at the cluster's own registry without SASL",
    async run(stage) {
      const [sasl, registry] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
      const settings = [
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=SCRAM-SHA-256",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
        `klamm.schema.registry.listener=${registry}`,
        "klamm.schema.registry.client.listener=PLAINTEXT",
      ];
      const node = stage.own(await Nodes.start({ count: 1, settings, listeners: [`USERS://${sasl}`] }));
      await node.run("topic create read");
      await node.run("user create ann --mechanism SCRAM-SHA-256", "password of ann\n");
      await node.run("acl allow ann read --topic read");
      const { origin } = stage.own(await serve(["console", "-b", sasl, "--listen", "127.0.0.1:0", "--write"]));
      const page = await stage.open(`${origin}/schemas`);
      const { dialog, preview, field, press } = dialogOf(page);
      await signIn(page, "ann");
      await page.getByRole("link", { name: "Register schema" }).click();
      await field("Subject").fill("read-value");
      await field("Schema").fill(order());
      await see(preview, /first version|needs an ACL/);
      await press("Register");
      await see(dialog.getByRole("alert"), /allows Write on .*topic read/);
      assert.doesNotMatch(await node.run("schema list"), /read-value/);
    },
  },
];
