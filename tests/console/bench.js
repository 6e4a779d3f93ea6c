// Measures the console's goals on three nodes with the shop's traffic, and prints a table. It takes about five minutes.
// `--small` only tries the benchmark. Words choose parts, as in `bench lists search`.
import { availableParallelism } from "node:os";
import { inspect, parseArgs } from "node:util";
import { row } from "./bench/figures.js";
import { lists } from "./bench/lists.js";
import { failover, firstPage, newRecord, searchSpeed } from "./bench/screen.js";
import { tenTabs } from "./bench/tabs.js";
import { launch } from "./lib/browser.js";
import { Nodes } from "./lib/cluster.js";
import { klamm } from "./lib/processes.js";
import { Stage } from "./lib/stage.js";
import { Workload } from "./lib/workload.js";

const { values, positionals } = parseArgs({ allowPositionals: true, options: { small: { type: "boolean" } } });
const size = values.small
  ? { rounds: 1, seconds: 1, records: 20_000, list: 300 }
  : { rounds: 7, seconds: 5, records: 1_000_000, list: 10_000 };

const stage = new Stage(await launch(), undefined);
const nodes = await Nodes.start();
const workload = await Workload.start(nodes, { past: 0.1 });
const parts = {
  page: () => firstPage(stage, nodes, size.rounds),
  record: () => newRecord(stage, nodes, size.rounds * 2),
  tabs: () => tenTabs(nodes, size.rounds, size.seconds),
  failover: () => failover(stage, nodes, Math.min(size.rounds, 3)),
  search: () => searchSpeed(stage, nodes, Math.min(size.rounds, 3), size.records),
  lists: async () => {
    await workload.stop();
    await nodes.stop();
    await lists(stage, Math.min(size.rounds, 3), size.list);
  },
};

const version = (await klamm(["version"])).split("\n")[0];
console.log(`${version}, Chromium ${stage.browser.version()}, all on ${availableParallelism()} cores\n`);
console.log("| | goal | median | met |\n| --- | --- | --- | --- |");
let hasFailed = false;
for (const [name, part] of Object.entries(parts)) {
  if (positionals.length > 0 && !positionals.includes(name)) continue;
  await part().catch((error) => {
    hasFailed = true;
    row(name, "", "the measurement has failed", false);
    console.error(inspect(error));
  });
  await stage.clear();
}
await stage.browser.close();
process.exit(hasFailed ? 1 : 0);
