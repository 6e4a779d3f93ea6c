// Sign-in, with the console of `klamm dev --secure`.
import assert from "node:assert/strict";
import { scratchFolder, serve } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { klamm } from "../lib/processes.js";
import { loaded, records, rowOf, see, signIn } from "../lib/stage.js";

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "two users with different ACLs never see each other's topics",
    async run(stage) {
      const options = "--secure --nodes 1 --free-ports --quiet --stop-with-stdin --console-port 0".split(" ");
      const dev = stage.own(await serve(["dev", "--data", scratchFolder(), ...options]));
      const config = dev.output().match(/^command\.config=(.*)$/m)?.[1] ?? "";
      const run = (/** @type {string} */ line, input = "") =>
        klamm([...line.split(" "), "--command-config", config], input);
      const users = [
        { user: "alice", other: "bob" },
        { user: "bob", other: "alice" },
      ];
      for (const { user } of users) {
        await run(`user create ${user}`, `password of ${user}\n`);
        await run(`topic create ${user}-topic`);
        await run(`produce ${user}-topic ${user}-secret`);
        await run(`group reset-offsets ${user}-group --topic ${user}-topic --to-earliest --execute`);
        await run(`acl allow ${user} --consumer --topic ${user}-topic --group ${user}-group`);
      }

      // Both stay signed in, so a cache that the users shared would show.
      const sessions = [];
      for (const { user, other } of users) {
        const page = await stage.open(`${dev.origin}/topic?name=${user}-topic`);
        await signIn(page, user, "a wrong password");
        await page.getByRole("alert").waitFor();
        if (sessions.length === 0) await inspectPage(stage, page);
        await signIn(page, user);
        await see(records(page), `${user}-secret`);
        sessions.push({ page, user, other });
      }
      for (const { page, user, other } of sessions) {
        for (const [path, expected] of [
          ["/", "Overview"],
          ["/topics", `${user}-topic`],
          ["/groups", `${user}-group`],
          ["/nodes", "Nodes"],
          ["/mirrors", "Describe on the cluster"],
          ["/access", "Not allowed"],
          ["/find?q=-", `${user}-group`],
        ]) {
          await page.goto(path);
          await see(page.locator("body"), expected);
          await loaded(page);
          assert.ok(!(await page.content()).includes(`${other}-`), `${user} sees ${other} in ${path}`);
        }
        await page.goto(`/topic?name=${other}-topic&record=0-0`);
        await see(page.locator("main"), `Describe on topic ${other}-topic`);
        const download = await page.request.get(`/download?name=${other}-topic&record=0-0&part=value`);
        assert.ok(!download.ok() && !(await page.content()).includes(`${other}-secret`));
      }

      const [{ page }] = sessions;
      await page.goto("/topics");
      await rowOf(page, "alice-topic").waitFor();
      await inspectPage(stage, page);
      await page.getByRole("button", { name: "Sign out" }).click();
      await page.getByRole("heading", { name: "Sign in" }).waitFor();
      await page.goto("/topics");
      await page.getByRole("heading", { name: "Sign in" }).waitFor();
    },
  },
];
