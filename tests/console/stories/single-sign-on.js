// Sign-in at an OpenID provider for the console and for `klamm login`, and `klamm user disconnect`.
import assert from "node:assert/strict";
import { once } from "node:events";
import { chmodSync, existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { BareClient } from "../lib/bare-client.js";
import { Nodes, scratchFolder, serve } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { startNginx } from "../lib/nginx.js";
import { collect, end, freePort, spawnKlamm, until } from "../lib/processes.js";
import { CLIENT_SECRET, enterName, IdentityProvider, newKey } from "../lib/provider.js";
import { records, see, signIn } from "../lib/stage.js";

/** @typedef {import("../lib/stage.js").Stage} Stage */
/** @typedef {import("playwright-core").Page} Page */

const MODULES = "org.apache.kafka.common.security";
const ORDERS = "/topic?name=orders";

/**
 * Nodes that trust a provider, the first of them with a console. The group `payments` may read `orders`, but not `wages`.
 * @param {Stage} stage
 */
async function start(stage, { count = 1, isProviderUp = true, publicUrl = "" } = {}) {
  const origin = `http://127.0.0.1:${await freePort()}`;
  const provider = stage.own(new IdentityProvider(await freePort(), publicUrl || origin));
  if (isProviderUp) await provider.start();
  const addresses = await Promise.all(Array.from({ length: count }, async () => `127.0.0.1:${await freePort()}`));
  const keys = `${provider.issuer}/jwks`;
  const health = `127.0.0.1:${await freePort()}`;
  const settings = (/** @type {number} */ id) => [
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
    "connection.failed.authentication.delay.ms=0",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
    "sasl.enabled.mechanisms=OAUTHBEARER,SCRAM-SHA-256",
    `listener.name.users.oauthbearer.sasl.jaas.config=${MODULES}.oauthbearer.OAuthBearerLoginModule required;`,
    `sasl.oauthbearer.jwks.endpoint.url=${keys}`,
    `sasl.oauthbearer.expected.issuer=${provider.issuer}`,
    "sasl.oauthbearer.expected.audience=kafka",
    "sasl.oauthbearer.sub.claim.name=username",
    "klamm.oauth.groups.claim=groups",
    `klamm.console.listener=${id === 1 ? origin : ""}`,
    `klamm.http.listener=${id === 1 ? health : ""}`,
    `klamm.console.oidc.issuer=${provider.issuer}`,
    "klamm.console.oidc.client.id=console",
    `klamm.console.oidc.client.secret=${CLIENT_SECRET}`,
  ];
  const env = { KAFKA_OPTS: `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${keys}` };
  const listeners = (/** @type {number} */ id) => [`USERS://${addresses[id - 1]}`];
  const nodes = stage.own(await Nodes.start({ count, settings, listeners, env }));
  await nodes.run("topic create orders wages --partitions 1");
  await nodes.run("produce orders first-order");
  await nodes.run("acl allow Group:payments read --topic orders");
  /** A new browser profile at a URL of the console, or of `klamm login`. */
  const browse = async (url = `${origin}${ORDERS}`, home = url) => {
    const page = await stage.blank(home, { ignoreHTTPSErrors: true }, [provider.issuer]);
    await page.goto(url);
    return page;
  };
  return { nodes, provider, addresses, origin, health, browse };
}

/** @param {Page} page */
const toProvider = (page) => page.getByRole("link", { name: "Continue with localhost" }).click();

/** @param {Page} page */
const isSignedOut = (page) => page.getByRole("heading", { name: "Sign in", exact: true }).waitFor();

/**
 * A user's own profiles, and commands that use them.
 * @param {Stage} stage
 * @param {Awaited<ReturnType<typeof start>>} site
 */
function terminal(stage, { provider, addresses, browse }) {
  const home = scratchFolder();
  const [opener, opened] = [join(home, "browser"), join(home, "opened")];
  writeFileSync(opener, `#!/bin/sh\necho "$1" >'${opened}'\n`, { mode: 0o700 });
  /** @param {string} line */
  const begin = (line) => {
    const child = spawnKlamm(line.split(" "), { XDG_CONFIG_HOME: home, BROWSER: opener });
    stage.own({ stop: () => end(child) });
    const output = collect(child.stdout, child.stderr);
    const ended = once(child, "close").then(([code]) => {
      assert.ok(!provider.secrets.some((secret) => output().includes(secret)), "the command has printed a token");
      return `${code} ${output()}`;
    });
    const link = () => until("the link", () => output().match(/^ {2}(http\S+)\n/m)?.[1]);
    return { output, ended, link };
  };
  const first = `-b ${addresses[0]} -X security.protocol=SASL_PLAINTEXT --issuer ${provider.issuer} --client-id cli`;
  /** @param {string} link */
  const follow = (link) => browse(link, new URL(link).searchParams.get("redirect_uri") ?? link);
  const file = (/** @type {string} */ ending) => join(home, "klamm/profiles", `prod.${ending}`);
  const stored = () => JSON.parse(readFileSync(file("tokens"), "utf8"));
  /** Saves the wait for the next renewal. */
  const makeDue = (tokens = stored()) => writeFileSync(file("tokens"), JSON.stringify({ ...tokens, renewAtMs: 0 }));
  /** The result begins with the exit code. */
  const run = (/** @type {string} */ line) => begin(line).ended;
  return { begin, run, first, follow, file, stored, makeDue, opened };
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "single sign-on: a team member uses the console and the commands, until an operator disconnects her",
    isShort: true,
    async run(stage) {
      const site = await start(stage);
      const { nodes, provider, browse } = site;
      const page = await browse();
      await toProvider(page);
      await enterName(page, "ann");
      await see(records(page), "first-order");
      await see(page.locator("nav"), "ann");
      await page.goto("/topics");
      await see(page.locator("main"), "orders");
      const shown = (await page.content()) + JSON.stringify(await page.context().cookies());
      assert.ok(!["wages", ...provider.secrets].some((text) => shown.includes(text)));

      const { begin, run, first, follow, file, makeDue, opened } = terminal(stage, site);
      const login = begin(`login prod ${first}`);
      const link = await login.link();
      await until("the browser's start", () => readFileSync(opened, "utf8").trim() === link);
      const stranger = await fetch(`${new URL(link).searchParams.get("redirect_uri")}?code=a&state=wrong`);
      assert.equal(stranger.status, 400);
      await enterName(await follow(link), "ann");
      assert.match(await login.ended, /^0 .*signed in to profile prod as ann/s);
      assert.equal(statSync(file("tokens")).mode & 0o777, 0o600);

      // The provider ends the sign-in if a refresh token is used twice.
      makeDue();
      const lists = await Promise.all([1, 2, 3].map(() => run("topic list --profile prod")));
      const tables = lists.map((list) => list.replace(/warning: sizes are unknown.*\n/, ""));
      for (const table of tables) assert.match(table, /^0 TOPIC.*\norders[^\n]*\n$/);
      assert.equal(provider.grants.filter((type) => type === "refresh_token").length, 1);
      assert.match(await run("user disconnect bob --profile prod"), /^1 .*CLUSTER_AUTHORIZATION_FAILED/);

      const consumer = begin("consume orders --from-beginning --profile prod");
      await until("the record", () => consumer.output().includes("first-order"));
      await nodes.run("user disconnect ann");
      assert.match(await consumer.ended, /^1 .*run `klamm login prod`/s);
      await isSignedOut(page);
      await toProvider(page);
      await see(page.locator("main"), "orders");
    },
  },
  {
    name: "single sign-on: a wrong state, a reused code, a foreign token and a redirect to another site are refused",
    async run(stage) {
      const { provider, origin, browse } = await start(stage);
      const page = await browse(`${origin}/sign-in?next=//other.invalid/page`);
      await inspectPage(stage, page);
      await toProvider(page);
      await enterName(page, "");
      await see(page.getByRole("alert"), "access_denied");

      await toProvider(page);
      await page.getByLabel("Name", { exact: true }).waitFor();
      const cookies = await page.context().cookies(origin);
      const returning = page.waitForRequest(/\/signed-in\?code=/);
      await enterName(page, "ann");
      const back = new URL((await returning).url());
      await page.waitForURL(`${origin}/-other-invalid-page`);

      const other = await browse(back.href);
      await see(other.getByRole("alert"), "didn't begin in this browser");
      await other.context().addCookies(cookies);
      const changed = new URL(back);
      changed.searchParams.set("state", "wrong");
      await other.goto(changed.href);
      await see(other.getByRole("alert"), "didn't begin in this browser");
      await other.goto(back.href);
      await see(other.getByRole("alert"), "invalid_grant");
      assert.deepEqual(provider.grants, ["authorization_code"]);

      provider.audience = "another-service";
      await toProvider(other);
      await enterName(other, "ann");
      await see(other.getByRole("alert"), "The cluster has refused");
      await other.goto(ORDERS);
      await isSignedOut(other);
    },
  },
  {
    name: "single sign-on: a console behind nginx renews its tokens, until the provider disables the user",
    async run(stage) {
      const port = await freePort();
      const proxy = stage.own(await startNginx({ "/kafka/": `http://127.0.0.1:${port}/` }));
      const publicUrl = `${proxy.origin}/kafka`;
      const { nodes, provider, addresses, browse } = await start(stage, { publicUrl });
      const options = `-b ${addresses[0]} --listen 127.0.0.1:${port} --url ${publicUrl} --issuer ${provider.issuer}`;
      const site = stage.own(
        await serve(["console", ...options.split(" "), "--client-id", "console", "--client-secret", CLIENT_SECRET]),
      );
      provider.tokenSeconds = 8;
      const page = await browse(`${publicUrl}${ORDERS}&live=1`);
      await toProvider(page);
      await enterName(page, "ann");
      await until("two renewals", () => provider.grants.length >= 3);
      await nodes.run("produce orders later-order");
      await see(records(page), "later-order");
      provider.disabled.add("ann");
      await isSignedOut(page);
      assert.ok(![CLIENT_SECRET, ...provider.secrets].some((secret) => site.output().includes(secret)));
    },
  },
  {
    name: "single sign-on: a device code, tokens only for the profile's cluster, and klamm logout",
    async run(stage) {
      const site = await start(stage);
      const { provider, addresses } = site;
      const { begin, run, first, follow, file, stored, makeDue } = terminal(stage, site);
      provider.audience = "another-service";
      const refused = begin(`login prod ${first} --no-browser`);
      await enterName(await follow(await refused.link()), "ann");
      assert.match(await refused.ended, /^1 .*the cluster has refused/s);
      assert.ok(!existsSync(file("tokens")) && !existsSync(file("properties")));

      provider.audience = "kafka";
      const login = begin(`login prod ${first} --device`);
      const page = await follow(await login.link());
      await see(page.locator("body"), login.output().match(/the code (\S+)/)?.[1] ?? "no code");
      await page.getByRole("button", { name: "Confirm" }).click();
      await enterName(page, "ann");
      assert.match(await login.ended, /^0 .*signed in to profile prod as ann/s);
      assert.match(
        await run("consume orders --from-beginning -n 1 --profile prod -X ssl.protocol=TLSv1.3"),
        /^0 .*first-order/s,
      );

      let connections = 0;
      const port = await freePort();
      const server = createServer((socket) => {
        connections += 1;
        socket.destroy();
      });
      await once(server.listen(port, "127.0.0.1"), "listening");
      stage.own({ stop: () => once(server.close(), "close") });
      const other = `127.0.0.1:${port}`;
      for (const line of [
        `topic list -b ${other}`,
        `topic list -b ${addresses[0]},${other}`,
        `acl list --bootstrap-controller ${other}`,
        `consume orders -X bootstrap.servers=${other} -X metadata.broker.list=${addresses[0]}`,
      ]) {
        assert.match(await run(`${line} --profile prod`), /^[12] .*the tokens of profile prod go only to/s);
      }
      assert.equal(connections, 0);
      assert.match(
        await run(`topic list --command-config ${file("properties")}`),
        /^1 .*only a profile has the tokens/s,
      );
      const properties = readFileSync(file("properties"), "utf8");
      writeFileSync(file("properties"), properties.replace(addresses[0], other));
      assert.match(await run("topic list --profile prod"), /^1 .*has signed in with another address/s);
      writeFileSync(file("properties"), properties);
      chmodSync(file("tokens"), 0o644);
      assert.match(await run("topic list --profile prod"), /^1 .*other users have access/s);
      chmodSync(file("tokens"), 0o600);

      const tokens = stored();
      assert.equal(await run("logout prod"), "0 signed out of profile prod\n");
      assert.match(await run("topic list --profile prod"), /^1 .*isn't signed in: run `klamm login prod`/s);
      makeDue(tokens);
      chmodSync(file("tokens"), 0o600);
      assert.match(await run("topic list --profile prod"), /^1 .*invalid_grant/s);
    },
  },
  {
    name: "single sign-on: all nodes refuse bad tokens, and end the connections of a disconnected user",
    async run(stage) {
      const { nodes, provider, addresses } = await start(stage, { count: 3 });
      /** @param {string} token */
      const connect = async (token, address = addresses[0]) => {
        const client = stage.own(new BareClient(address));
        return (await client.logIn(token)) ? client : undefined;
      };
      const bad = [{ iat: 1, exp: 2 }, { aud: "another-service" }, { iss: "http://other.invalid" }];
      for (const token of [...bad.map((changes) => provider.token(changes)), provider.token({}, newKey())]) {
        assert.equal(await connect(token), undefined);
      }

      const early = provider.token();
      const idle = await Promise.all(addresses.map((address) => connect(early, address)));
      const colleague = await connect(provider.token({ username: "bob" }));
      await nodes.run("user disconnect ann");
      await until("the end of the idle connections", () => idle.every((client) => client?.isClosed));
      assert.ok(await colleague?.isServed());
      assert.match(await nodes.run("cluster events"), /disconnected a user: User:ann/);

      await nodes.kill(2);
      nodes.startNode(2);
      for (const address of addresses) {
        await until("a login with a new token", () => connect(provider.token(), address));
        assert.equal(await connect(early, address), undefined);
      }
    },
  },
  {
    name: "single sign-on: a disconnection reaches a controller's clients, and needs --force if nodes have tokens",
    async run(stage) {
      const settings = [
        "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,NODES:SASL_PLAINTEXT",
        "inter.broker.listener.name=NODES",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        "sasl.mechanism.inter.broker.protocol=OAUTHBEARER",
        `listener.name.nodes.oauthbearer.sasl.jaas.config=${MODULES}.oauthbearer.OAuthBearerLoginModule required \
unsecuredLoginStringClaim_sub=node;`,
      ];
      const listeners = [`NODES://127.0.0.1:${await freePort()}`];
      const nodes = stage.own(await Nodes.start({ count: 1, settings, listeners }));
      const client = stage.own(new BareClient(nodes.controllers[0]));
      await assert.rejects(nodes.run("user disconnect ANONYMOUS"), /add --force/);
      assert.ok(await client.isServed());
      await nodes.run("user disconnect ANONYMOUS --force");
      await until("the end of the idle connection", () => client.isClosed);
    },
  },
  {
    name: "single sign-on: a waiting fetch gets no records after a disconnection, or after its token's end",
    async run(stage) {
      const { nodes, provider, addresses } = await start(stage);
      const [lasting, disconnected, expired] = [1, 2, 3].map(() => stage.own(new BareClient(addresses[0])));
      const exp = Math.floor(Date.now() / 1000) + 5;
      assert.ok(await expired.logIn(provider.token({ exp })));
      assert.ok(await disconnected.logIn(provider.token({ username: "bob" })));
      assert.ok(await lasting.logIn(provider.token()));
      const fetches = [lasting, disconnected, expired].map((client) => client.fetch("orders", 1));
      await nodes.run("user disconnect bob");
      // A broker answers a fetch for five more seconds, so that its client can then log in again.
      await until("the token's end", () => Date.now() > (exp + 7) * 1000);
      await nodes.run("produce orders later-order");
      const [delivered, ...withheld] = await Promise.all(fetches);
      assert.match(delivered, /later-order/);
      assert.deepEqual(withheld, ["", ""]);
    },
  },
  {
    name: "single sign-on: a node starts while the provider is down, and passwords work meanwhile",
    async run(stage) {
      const { nodes, provider, addresses, health, browse } = await start(stage, { isProviderUp: false });
      await assert.rejects(nodes.run("cluster describe"), /identity provider's keys on node 1, listener USERS: .*jwks/);
      assert.match(await (await fetch(`http://${health}/safe-to-stop`)).text(), /identity provider's keys don't load/);
      const isAccepted = () => stage.own(new BareClient(addresses[0])).logIn(provider.token());
      assert.equal(await isAccepted(), false);

      await nodes.run("user create bob", "password of bob\n");
      await nodes.run("acl allow bob read --topic orders");
      const page = await browse();
      await toProvider(page);
      await see(page.getByRole("alert"), "identity provider has failed");
      await signIn(page, "bob");
      await see(records(page), "first-order");
      await nodes.run("user disconnect bob");
      await isSignedOut(page);
      await signIn(page, "bob");
      await see(records(page), "first-order");

      // Without a tab, the console has a page's answers from before the disconnection.
      const topics = new URL("/topics", page.url()).href;
      await page.goto("about:blank");
      const listsTopic = async () => (await (await page.request.get(topics)).text()).includes("orders");
      assert.ok(await listsTopic());
      await nodes.run("user disconnect bob");
      assert.equal(await listsTopic(), false);

      await provider.start();
      await until("a healthy cluster", () => nodes.run("cluster describe"));
      assert.ok(await isAccepted());
    },
  },
];
