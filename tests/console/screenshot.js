// Makes the README's picture: the overview of the shop's cluster, soon after a failover. The argument is the file.
import { setTimeout as sleep } from "node:timers/promises";
import { launch } from "./lib/browser.js";
import { Cluster, Nodes, startConsole } from "./lib/cluster.js";
import { loaded, Stage, see } from "./lib/stage.js";
import { Workload } from "./lib/workload.js";

/** Rates and lags need a few samples, and the pulse of the new leaders must have ended. */
const SETTLING_MS = 5000;

const nodes = await Nodes.start();
await Workload.start(nodes);
const stage = new Stage(await launch({ desktopFonts: true }), undefined);
const options = { viewport: { width: 1400, height: 960 }, deviceScaleFactor: 1.25 };
// One address keeps the commands on the page short.
const site = await startConsole(new Cluster(nodes.bootstrap.split(",")[0]));
const page = await stage.open(site.link, options);
await loaded(page);
await sleep(SETTLING_MS);
await nodes.kill(2);
await see(page.locator("main"), "broker 2 left", "Broker 2 is down.");
await sleep(SETTLING_MS);
await page.screenshot({ path: process.argv[2] });
await stage.browser.close();
process.exit(0);
