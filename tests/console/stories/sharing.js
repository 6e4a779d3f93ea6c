// Several users of one console, and the console behind a proxy.
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { Nodes, serve } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { startNginx } from "../lib/nginx.js";
import { freePort, until } from "../lib/processes.js";
import { records, see, signIn } from "../lib/stage.js";

/**
 * A node with the super user `admin` and with `app`, who may only consume, and a console at which they sign in.
 * @param {import("../lib/stage.js").Stage} stage
 */
async function start(stage) {
  const sasl = `127.0.0.1:${await freePort()}`;
  const settings = [
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=SCRAM-SHA-256",
    `klamm.bootstrap.scram=${["admin", "app"].map((user) => `SCRAM-SHA-256=[name=${user},password=of-${user}]`)}`,
    "connection.failed.authentication.delay.ms=0",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:admin",
  ];
  const node = stage.own(await Nodes.start({ count: 1, settings, listeners: [`USERS://${sasl}`] }));
  await node.run("topic create orders");
  await node.run("acl allow app --consumer --topic orders --group billing");
  await node.run("produce orders first-order");
  const options = "--listen 127.0.0.1:0 --write --proxy 127.0.0.1".split(" ");
  return { node, site: stage.own(await serve(["console", "-b", sasl, ...options])) };
}

/**
 * Signs in without a browser, from one of loopback's addresses. Returns the status.
 * @param {string} base
 * @param {{user: string, password: string}} fields
 * @param {string} localAddress
 */
async function post(base, fields, localAddress) {
  const sent = request(`${base}/sign-in`, { method: "POST", localAddress, agent: false });
  const [response] = await once(sent.end(String(new URLSearchParams(fields))), "response");
  return response.resume().statusCode;
}

/**
 * @param {import("playwright-core").Page} page
 * @param {string} value
 */
async function produce(page, value) {
  await page.getByRole("link", { name: "Produce" }).click();
  const dialog = page.locator("dialog.change");
  await dialog.getByRole("textbox", { name: "Value" }).fill(value);
  await see(dialog, `klamm produce orders ${value}`);
  await dialog.getByRole("button", { name: "Produce", exact: true }).click();
  await see(records(page), value);
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "behind nginx, under a path that it strips or passes on",
    async run(stage) {
      const { node, site } = await start(stage);
      const paths = { "/kafka/": `${site.origin}/`, "/tools/passed/": site.origin };
      const { origin } = stage.own(await startNginx(paths));
      const page = await stage.blank(origin, { permissions: ["clipboard-read", "clipboard-write"] });
      page.on("response", (response) => response.status() === 404 && stage.faults.push(`404 for ${response.url()}`));
      for (const [index, path] of Object.keys(paths).entries()) {
        // Each path has a session of its own.
        await page.goto(`${path}topics`);
        await signIn(page, "admin", "of-admin");
        await page.waitForURL(`${path}topics`);
        await page.keyboard.press("Control+k");
        await page.keyboard.type("orders");
        await page.getByRole("dialog").getByRole("link", { name: "orders" }).click();
        await page.waitForURL(`${path}topic?name=orders`);
        await produce(page, `typed-${index}`);

        await page.goto(`${path}topic?name=orders&live=1`);
        await node.run(`produce orders live-${index}`);
        await records(page)
          .filter({ hasText: `live-${index}` })
          .getByRole("link")
          .first()
          .click();
        const panel = page.getByRole("complementary");
        await panel.getByRole("button", { name: "Copy the link to this record" }).click();
        const copied = () => page.evaluate(() => navigator.clipboard.readText());
        await until("the link", async () => (await copied()).startsWith(`${origin}${path}topic?name=orders`));
        const [download] = await Promise.all([
          page.waitForEvent("download"),
          panel.locator("a[href*='download']").first().click(),
        ]);
        assert.equal(await download.failure(), null);

        for (const name of ["Groups", "Nodes", "Access", "Overview"]) {
          await page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name }).click();
          await page.getByRole("heading", { name, level: 1 }).waitFor();
          const links = await page.evaluate(() => [...document.links].map((link) => link.href));
          assert.deepEqual(
            links.filter((link) => !link.startsWith(origin + path)),
            [],
          );
        }
      }
      await page.getByRole("button", { name: "Sign out" }).click();
      await page.waitForURL("/tools/passed/sign-in");
      await page.goto("/kafka");
      await page.getByRole("heading", { name: "Overview" }).waitFor();

      // Wrong passwords stop one name at one browser's address.
      const [base, admin] = [`${origin}/kafka`, { user: "admin", password: "of-admin" }];
      for (let tries = 0; tries < 10; tries++)
        assert.equal(await post(base, { ...admin, password: "guess" }, "127.0.0.2"), 403);
      assert.equal(await post(base, admin, "127.0.0.2"), 429);
      assert.equal(await post(base, admin, "127.0.0.3"), 303);
      assert.equal(await post(base, { user: "app", password: "of-app" }, "127.0.0.2"), 303);
      await post(base, { user: 'a"\nb', password: "guess" }, "127.0.0.4");
      const line = String.raw`failed sign-in to the console user="a\"\nb" address=127.0.0.4`;
      await until("the log line", () => site.output().includes(line));
      assert.match(site.output(), /change in the console user="admin" address=127\.0\.0\.1 change=".*orders/);
      assert.doesNotMatch(site.output(), /guess|of-admin|typed-/);
    },
  },
  {
    name: "a reader gets only its own buttons, and its unfinished forms hold up nobody else",
    async run(stage) {
      const { node, site } = await start(stage);
      await node.run("group reset-offsets billing --topic orders --to-earliest --execute");
      const app = await stage.open(`${site.origin}/group?name=billing`);
      const offers = (/** @type {string} */ names) =>
        until(`the buttons "${names}"`, async () => {
          const links = await app.evaluate(() => [...document.links].map((link) => link.href));
          return String(links.flatMap((link) => new URL(link).searchParams.getAll("do"))) === names;
        });
      await signIn(app, "app", "of-app");
      await offers("reset-offsets,undo-offsets");
      await app.goto("/topic?name=orders");
      await see(records(app), "first-order");
      await offers("");
      await node.run("acl allow app write --topic orders");
      await offers("produce");

      const admin = await stage.open(`${site.origin}/access?tab=check&who=admin&on=orders`);
      await signIn(admin, "admin", "of-admin");
      await see(admin.locator(".verdict"), "No ACL allows it", "super.users");
      await inspectPage(stage, admin);
      await admin.goto("/topic?name=orders&tab=acls");
      await see(admin.locator("main"), "super.users");
      await inspectPage(stage, admin);

      // If all users waited in one line, these forms would take longer to time out than a story waits.
      const [{ name, value }] = await app.context().cookies();
      const headers = { cookie: `${name}=${value}`, "content-length": 100 };
      const forms = Array.from({ length: 70 }, () =>
        request(`${site.origin}/topics?do=create-topic`, { method: "POST", headers, agent: false }),
      );
      stage.own({ stop: async () => forms.map((form) => form.destroy()) });
      for (const form of forms) form.on("error", () => {}).flushHeaders();
      const [refusal] = await Promise.any(forms.map((form) => once(form, "response")));
      assert.equal(refusal.statusCode, 429);
      await admin.goto("/topics?do=delete-topic&topic=orders");
      await admin.getByLabel("to confirm").fill("orders");
      await admin.getByRole("button", { name: "Delete", exact: true }).click();
      await see(admin.getByRole("status"), "Deleted topic orders");
      await until("the log line", () => /user="admin" .* command="klamm topic delete orders /.test(site.output()));
    },
  },
];
