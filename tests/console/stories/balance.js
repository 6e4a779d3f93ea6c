// The jobs of the balancer, from the plan to the last move.
import { Nodes, startConsole } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { rowOf, see } from "../lib/stage.js";

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "drain a broker, watch the move, and resume it",
    async run(stage) {
      const cluster = stage.own(await Nodes.start({ settings: ["klamm.balance.bytes.per.second=1"] }));
      await cluster.run("topic create orders --partitions 1 --replication-factor 2");
      await cluster.run("cluster reassign orders/0=1,3");
      await cluster.run("produce orders", `${"x".repeat(100_000)}\n`.repeat(200));
      const { origin } = stage.own(await startConsole(cluster));
      const page = await stage.open(`${origin}/node?id=3`);
      const dialog = page.locator("dialog.change");
      const press = (/** @type {string} */ name) => dialog.getByRole("button", { name, exact: true }).click();

      await page.getByRole("link", { name: "Drain or replace" }).click();
      await dialog.getByRole("combobox").selectOption("2");
      await see(dialog, "klamm cluster replace 3 2", "1 → 0", "1 move");
      await inspectPage(stage, page);
      await press("Drain");
      await see(page.getByRole("status"), "Started the drain of broker 3");

      await page.goto("/nodes");
      await see(rowOf(page, "Broker 3"), "Draining to broker 2");
      await see(rowOf(page, "orders-0"), "drain");
      await inspectPage(stage, page);
      await cluster.run("config alter broker --default --config klamm.balance.bytes.per.second=1GB");
      await see(rowOf(page, "Broker 3"), "Drained");

      await page.getByRole("link", { name: "Broker 3", exact: true }).click();
      await page.getByRole("link", { name: "Resume" }).click();
      await see(dialog, "klamm cluster resume 3");
      await inspectPage(stage, page);
      await press("Resume");
      await page.getByRole("link", { name: "Cordon" }).waitFor();
    },
  },
];
