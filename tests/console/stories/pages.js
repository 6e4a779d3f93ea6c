// Every page and dialog: its content, axe in light and dark, and a phone's width.
import assert from "node:assert/strict";
import { PHONE } from "../lib/browser.js";
import { inspectPage } from "../lib/inspection.js";
import { loaded, see } from "../lib/stage.js";

/**
 * Each path, with texts that it shows for the shop.
 * @type {Record<string, (string | RegExp)[]>}
 */
const MAIN_PAGES = {
  "/": ["The brokers are healthy, but", /records waiting: .*nightly-export \(/, "3 brokers are up", "Rack zone-"],
  "/topics": ["web.clickstream", "inventory.levels"],
  "/topic?name=orders&record=0-0": ["trace-id", "Partition 0, offset 0", /Survives (only )?a crash/],
  "/group?name=analytics": ["web.clickstream", "analytics-3"],
};

/** @type {typeof MAIN_PAGES} */
const OTHER_PAGES = {
  "/topics?deleted=1&q=nothing": ["No deleted topic was found"],
  "/topics?q=nothing": [/No topic/],
  "/topic?name=orders&live=1": ["Stop live", "EUR"],
  "/topic?name=orders&q=Lisbon": ["1 to 50 on this page", "Lisbon"],
  "/topic?name=orders&from=time&start=20m": ["EUR"],
  "/topic?name=orders&tab=partitions": ["by record time"],
  "/topic?name=orders&tab=groups": ["billing", "nightly-export"],
  "/topic?name=orders&tab=configs": ["retention.ms"],
  "/topic?name=orders&tab=acls": ["billing"],
  "/topic?name=warehouse.sensors&record=0-0": ["schema 17", "binary"],
  "/topic?name=customers&all=1&from=oldest": ["tier"],
  "/topic?name=returns": ["No records", "klamm produce returns"],
  "/topic?name=missing": ["No such topic"],
  "/groups": ["warehouse-sync", "email-workers"],
  "/group?name=nightly-export": ["Empty", "orders"],
  "/group?name=email-workers": ["share", "emails"],
  "/group?name=missing": ["Not found"],
  "/clients": [/analytics-3|doesn't report the usage/, "klamm top"],
  "/clients?by=topic&sort=-in": [/web.clickstream|doesn't report the usage/],
  "/clients?by=user&node=1": [/ANONYMOUS|doesn't report the usage/, "Only broker 1"],
  "/schemas": ["No schema registry"],
  "/history": [/has kept events since|keeps no events/],
  "/nodes": ["zone-"],
  "/node?id=1": ["zone-"],
  "/node?id=1&tab=configs": ["min.insync.replicas"],
  "/transactions": ["invoice-writer", "invoices"],
  "/mirrors": [/No mirrors|This cluster can't mirror/, "klamm mirror create"],
  "/access": ["billing", "orders"],
  "/access?tab=check": ["May this user do that?"],
  "/access?tab=users": ["billing", "SHA-512"],
  "/access?tab=quotas": ["billing", "10"],
  "/audit?topic=orders&kind=change": [/created topic orders|No audit trail/, "klamm audit"],
  "/missing": [/no such page|not found/i],
};

/** The pages that have buttons, and the dialogs that these open. */
const DIALOGS = {
  "/topics": ["create-topic"],
  "/topic?name=orders&tab=configs": ["produce", "add-partitions", "delete-topic", "edit-config"],
  "/group?name=nightly-export": ["reset-offsets", "delete-group"],
  "/access": ["create-user", "add-acl", "delete-acl"],
  "/access?tab=users": ["delete-user"],
  "/nodes": ["elect-leaders", "balance"],
  "/node?id=1": ["cordon", "maintenance", "drain"],
};

/**
 * @param {import("../lib/stage.js").Stage} stage
 * @param {typeof MAIN_PAGES} pages
 */
async function tour(stage, pages) {
  const page = await stage.open((await stage.shop()).origin);
  for (const [path, texts] of Object.entries(pages)) {
    await page.goto(path);
    await see(page.locator("main, #overlay > *"), ...texts);
    await loaded(page);
    const failures = page.getByText(/The request has failed|The cluster doesn't respond|Not allowed/);
    assert.equal(await failures.count(), 0, path);
    await inspectPage(stage, page);
  }
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  { name: "the main pages", isShort: true, isReading: true, run: (stage) => tour(stage, MAIN_PAGES) },
  { name: "the other pages", isReading: true, run: (stage) => tour(stage, OTHER_PAGES) },
  {
    name: "every dialog opens, and Escape closes it",
    async run(stage) {
      const page = await stage.open((await stage.shop()).origin);
      const dialog = page.getByRole("dialog");
      for (const [path, names] of Object.entries(DIALOGS)) {
        await page.goto(path);
        for (const name of names) {
          const button = page.locator(`main a[href*="do=${name}"]`).first();
          await button.click();
          await dialog.waitFor();
          await inspectPage(stage, page);
          await page.keyboard.press("Escape");
          await page.waitForURL(path);
          await dialog.waitFor({ state: "hidden" });
        }
      }
      await page.keyboard.press("Control+k");
      await page.keyboard.type("or");
      await see(dialog, "orders");
      await inspectPage(stage, page);
    },
  },
  {
    name: "on a phone the sections are in a menu",
    async run(stage) {
      const page = await stage.open((await stage.shop()).origin, { viewport: PHONE, hasTouch: true });
      const link = page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name: "Groups" });
      assert.equal(await link.isVisible(), false);
      await page.getByRole("button", { name: "Menu" }).tap();
      await link.tap();
      await see(page.locator("main"), "warehouse-sync");
    },
  },
];
