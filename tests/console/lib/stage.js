// What a story gets: the browser, the shop's cluster with its console, and helpers that wait for what a user sees.
import { openProfile } from "./browser.js";
import { Cluster, Nodes, startConsole } from "./cluster.js";
import { until } from "./processes.js";
import { Workload } from "./workload.js";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {import("playwright-core").Locator} Locator */

/**
 * @typedef {object} Story
 * @property {string} name
 * @property {(stage: Stage) => Promise<void>} run
 * @property {boolean} [isShort] It is part of the landing check.
 * @property {boolean} [isReading] It changes nothing in the browser, and also runs against Apache Kafka.
 * @property {boolean} [isForKafka] It changes only what it has created, and also runs against Apache Kafka.
 */

const AUTHORIZER = [
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:ANONYMOUS",
];

export class Stage {
  /**
   * What the browser has objected to during the story.
   * @type {string[]}
   */
  faults = [];
  /** @type {Page[]} */
  pages = [];
  /** @type {(() => Promise<unknown>)[]} */
  #endings = [];
  /** @type {Promise<{cluster: Cluster, origin: string}> | undefined} */
  #shop;

  /**
   * @param {import("playwright-core").Browser} browser
   * @param {string | undefined} kafka The bootstrap servers of Apache Kafka, if the shop runs there.
   */
  constructor(browser, kafka) {
    this.browser = browser;
    this.kafka = kafka;
  }

  /** The cluster that stories share. They may add topics and groups of their own, and kill nothing. */
  shop() {
    this.#shop ??= (async () => {
      const cluster = this.kafka ? new Cluster(this.kafka) : await Nodes.start({ settings: AUTHORIZER });
      await Workload.start(cluster, { past: 0.1 });
      await cluster.run("user create billing", "a password\n");
      await cluster.run("acl allow billing --consumer --topic orders --group billing");
      await cluster.run("quota set consumer_byte_rate=10MB --user billing");
      return { cluster, origin: (await startConsole(cluster)).origin };
    })();
    return this.#shop;
  }

  /**
   * Stops nodes or a console at the end of the story.
   * @template {{stop: () => Promise<unknown>}} T
   * @param {T} started
   */
  own(started) {
    this.#endings.push(() => started.stop());
    return started;
  }

  /**
   * Opens a URL in a new browser profile.
   * @param {string} url
   * @param {import("playwright-core").BrowserContextOptions} options
   */
  async open(url, options = {}) {
    const page = await this.blank(url, options);
    await page.goto(url);
    return page;
  }

  /**
   * Opens an empty tab in a new browser profile for the console at this URL.
   * @param {string} url
   * @param {import("playwright-core").BrowserContextOptions} options
   * @param {string[]} others Further origins that the profile may visit.
   */
  async blank(url, options = {}, others = []) {
    const profile = await openProfile(this.browser, new URL(url).origin, this.faults, options, others);
    this.#endings.push(() => profile.close());
    const page = await profile.newPage();
    this.pages.push(page);
    return page;
  }

  /** Ends what the story has started. */
  async clear() {
    for (const ending of this.#endings.splice(0).reverse()) await ending();
    this.pages = [];
    this.faults = [];
  }
}

/**
 * Waits until the element's visible text has all these parts.
 * @param {Locator} place
 * @param {...(string | RegExp)} parts
 */
export async function see(place, ...parts) {
  for (const part of parts) await place.filter({ hasText: part, visible: true }).first().waitFor();
}

/**
 * The rows of tables that have a link with exactly this name.
 * @param {Page} page
 * @param {string} name
 */
export const rowOf = (page, name) => page.locator("tr", { has: page.getByRole("link", { name, exact: true }) });

/**
 * The rows of a topic's messages.
 * @param {Page} page
 */
export const records = (page) => page.locator("#message-rows > tr");

/**
 * The dialog of a change.
 * @param {Page} page
 */
export function dialogOf(page) {
  const dialog = page.locator("dialog.change");
  return {
    dialog,
    preview: dialog.locator("#preview"),
    field: (/** @type {string} */ name) => dialog.getByRole("textbox", { name, exact: true }),
    press: (/** @type {string} */ name) => dialog.getByRole("button", { name, exact: true }).click(),
  };
}

/**
 * Waits until no value on the page is still loading.
 * @param {Page} page
 */
export const loaded = (page) =>
  until(`all values of ${page.url()}`, async () => (await page.locator(".loading:visible").count()) === 0);

/**
 * Searches the open topic, and continues whenever the search pauses. Returns the text of each hit.
 * @param {Page} page
 * @param {string} text
 */
export async function search(page, text) {
  const field = page.getByRole("searchbox", { name: "Search" });
  await field.fill(text);
  await field.press("Enter");
  await page.waitForURL((url) => url.searchParams.get("q") === text);
  const hits = [];
  for (;;) {
    // This looks in every frame. A locator looks only twice a second, which the benchmark would measure.
    await page.waitForFunction(() =>
      /^(Paused with )?[\d,]+ hit/.test(document.querySelector("#message-status summary strong")?.textContent ?? ""),
    );
    hits.push(...(await records(page).allInnerTexts()));
    const further = page.getByRole("link", { name: "Continue" });
    if (!(await further.isVisible())) return hits;
    await page.goto((await further.getAttribute("href")) ?? "");
  }
}

/**
 * @param {Page} page
 * @param {string} user
 */
export async function signIn(page, user, password = `password of ${user}`) {
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await page.getByRole("button", { name: "Sign in" }).click();
}
