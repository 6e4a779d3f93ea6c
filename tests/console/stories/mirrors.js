// A mirror between two clusters of one node, on its page and in `/metrics`.
import assert from "node:assert/strict";
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { freePort, until } from "../lib/processes.js";
import { rowOf, see } from "../lib/stage.js";

const THROTTLE = "mirror.replication.throttled.rate";

/** @param {number} port */
function metricsAt(port) {
  const series = async () => {
    const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    return text.split("\n").filter((line) => line.startsWith("klamm_mirror_"));
  };
  /** Waits for a series of the mirror. It has the expected value, or by default one above 0. */
  const reach = (/** @type {string} */ name, labels = {}, /** @type {number=} */ expected = undefined) => {
    const pairs = Object.entries({ mirror: "old", ...labels }).map(([label, value]) => `${label}="${value}"`);
    const start = `klamm_mirror_${name}{${pairs.join(",")}} `;
    return until(start, async () => {
      const value = Number((await series()).find((line) => line.startsWith(start))?.slice(start.length));
      return expected === undefined ? value > 0 : value === expected;
    });
  };
  return { series, reach };
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "a mirror catches up, fails for a topic and stops, on its page and in the metrics",
    async run(stage) {
      const port = await freePort();
      const source = stage.own(await Nodes.start({ count: 1 }));
      const target = stage.own(await Nodes.start({ count: 1, settings: [`klamm.http.listener=127.0.0.1:${port}`] }));
      const page = await stage.open(`${stage.own(await startConsole(target)).origin}/mirrors`);
      const [main, metrics, orders] = [page.locator("main"), metricsAt(port), { topic: "orders" }];
      await see(main, "No mirrors");
      assert.deepEqual(await metrics.series(), []);

      await source.run("topic create orders");
      await source.run("topic create returns --partitions 2");
      await source.run("produce orders", `${"x".repeat(1000)}\n`.repeat(5000));
      await source.run("produce returns one");
      await target.run(`config alter broker --default -c ${THROTTLE}=1000`);
      await target.run(`mirror create old --from ${source.bootstrap} --set mirror.metadata.refresh.interval.ms=200`);
      await see(main, "has no topics", "klamm mirror start old");

      await target.run("mirror start old");
      await see(main, "is catching up", "Time left", /of ≈ 5\.\d+ MB/);
      for (const name of ["lag_seconds", "lag_records", "bytes_left"]) await metrics.reach(name, orders);
      await inspectPage(stage, page);

      await target.run(`config alter broker --default --delete-config ${THROTTLE}`);
      await see(main, "has caught up.", "klamm mirror stop old");
      for (const name of ["lag_seconds", "lag_records", "bytes_left"]) await metrics.reach(name, orders, 0);
      await metrics.reach("copied_bytes_total");
      await metrics.reach("problems", {}, 0);

      await source.run("topic delete returns");
      await see(rowOf(page, "returns"), "Failed");
      await metrics.reach("failed_partitions", { topic: "returns" }, 2);
      await see(main, "has failed for 1 topic", "the source no longer has the topic", "klamm topic delete returns");
      await inspectPage(stage, page);

      await target.run("mirror stop old --force --yes");
      await see(main, "has stopped", "klamm mirror delete old");
      await metrics.reach("partitions", { topic: "returns", state: "stopped" }, 2);
      await source.run("produce orders a forgotten producer");
      await metrics.reach("records_after_stop", orders, 3);
      await see(main, "has left records behind");

      await target.run("mirror delete old");
      await see(main, "No mirrors");
      assert.deepEqual(await metrics.series(), []);
    },
  },
];
