// Sign-in with PLAIN and OAuth, the end of a session, and the console inside a broker with TLS.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { generateKeyPairSync, sign, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { pathToFileURL } from "node:url";
import kafkajs from "kafkajs";
import { Nodes, scratchFolder, serve } from "../lib/cluster.js";
import { inspectPage } from "../lib/inspection.js";
import { startNginx } from "../lib/nginx.js";
import { freePort, PATIENCE_MS, until } from "../lib/processes.js";
import { dialogOf, records, see, signIn } from "../lib/stage.js";

/** @typedef {import("../lib/stage.js").Stage} Stage */
/** @typedef {import("playwright-core").Page} Page */

const MODULES = "org.apache.kafka.common.security";
const PLAIN = `listener.name.users.plain.sasl.jaas.config=${MODULES}.plain.PlainLoginModule required \
user_admin="password of admin" user_ann="password of ann";`;

/**
 * A node with a listener for users. `ann` may read `orders`, but not `wages`.
 * @param {Stage} stage
 * @param {string[]} settings
 */
async function start(stage, settings, { protocol = "SASL_PLAINTEXT", env = {} } = {}) {
  const address = `127.0.0.1:${await freePort()}`;
  const all = [
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:${protocol}`,
    "connection.failed.authentication.delay.ms=0",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS;User:admin",
    ...settings,
  ];
  const node = stage.own(await Nodes.start({ count: 1, settings: all, listeners: [`USERS://${address}`], env }));
  await node.run("topic create orders wages --partitions 1");
  await node.run("produce orders first-order");
  await node.run("acl allow ann read --topic orders");
  const site = async () => stage.own(await serve(["console", "-b", address, "--listen", "127.0.0.1:0", "--write"]));
  return { node, address, site };
}

/** @param {Page} page */
async function isAnn(page) {
  await see(records(page), "first-order");
  await see(page.locator("nav"), "ann");
  await page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name: "Topics" }).click();
  await see(page.locator("main"), "orders");
  assert.ok(!(await page.content()).includes("wages"));
}

/**
 * A node that trusts an identity provider, and a function that issues its tokens for `ann`.
 * @param {Stage} stage
 */
async function withOAuth(stage) {
  const { publicKey, privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  const keys = pathToFileURL(join(scratchFolder(), "keys.json"));
  writeFileSync(keys, JSON.stringify({ keys: [{ ...publicKey.export({ format: "jwk" }), kid: "1", alg: "RS256" }] }));
  const settings = [
    "sasl.enabled.mechanisms=OAUTHBEARER",
    `listener.name.users.oauthbearer.sasl.jaas.config=${MODULES}.oauthbearer.OAuthBearerLoginModule required;`,
    `sasl.oauthbearer.jwks.endpoint.url=${keys}`,
    "sasl.oauthbearer.expected.issuer=test",
    "sasl.oauthbearer.expected.audience=kafka",
    "sasl.oauthbearer.clock.skew.seconds=0",
  ];
  const env = { KAFKA_OPTS: `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${keys}` };
  const { origin } = await (await start(stage, settings, { env })).site();
  const page = await stage.open(`${origin}/topic?name=orders`);
  const useToken = async (/** @type {number} */ seconds, aud = "kafka") => {
    const iat = Math.floor(Date.now() / 1000);
    const parts = [
      { alg: "RS256", kid: "1" },
      { sub: "ann", iss: "test", aud, iat, exp: iat + seconds },
    ];
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    const token = `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
    await page.getByLabel("OAuth token").fill(token);
    const [reply] = await Promise.all([
      page.waitForResponse((response) => response.request().method() === "POST"),
      page.getByRole("button", { name: "Use the token" }).click(),
    ]);
    return reply.status();
  };
  return { page, useToken };
}

/**
 * Writes a new key with a self-signed certificate for 127.0.0.1, and returns the certificate.
 * @param {string} file
 */
function issue(file) {
  const words = "req -x509 -newkey rsa:2048 -noenc -subj /CN=node -keyout - -addext subjectAltName=IP:127.0.0.1";
  const pem = execFileSync("openssl", [...words.split(" "), "-addext", "basicConstraints=CA:FALSE"], { stdio: "pipe" });
  writeFileSync(file, pem);
  return new X509Certificate(pem);
}

/** @type {import("../lib/stage.js").Story[]} */
export default [
  {
    name: "sign in with PLAIN, and delete a user whose client is connected",
    async run(stage) {
      const { node, address, site } = await start(stage, ["sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256", PLAIN]);
      const { origin } = await site();
      const page = await stage.open(`${origin}/topic?name=orders`);
      await signIn(page, "ann");
      await see(page.getByRole("alert"), "PLAIN is tried only if you choose it");
      await page.getByLabel("Mechanism").selectOption("PLAIN");
      await signIn(page, "ann", "a wrong password");
      await see(page.getByRole("alert"), /refused this user or password\.$/);
      await inspectPage(stage, page);
      await signIn(page, "ann");
      await isAnn(page);

      await node.run("user create bob", "password of bob\n");
      const client = new kafkajs.Kafka({
        brokers: [address],
        sasl: { mechanism: "scram-sha-256", username: "bob", password: "password of bob" },
        logLevel: kafkajs.logLevel.NOTHING,
        retry: { retries: 0 },
        connectionTimeout: PATIENCE_MS,
        authenticationTimeout: PATIENCE_MS,
      }).admin();
      await client.connect();
      stage.own({ stop: () => client.disconnect() });
      const admin = await stage.open(`${origin}/access?do=delete-user&user=bob`);
      await admin.getByLabel("Mechanism").selectOption("PLAIN");
      await signIn(admin, "admin");
      const { dialog, preview, press } = dialogOf(admin);
      await see(preview, "open connections at its next request");
      await client.describeCluster();
      await dialog.getByLabel("to confirm").fill("bob");
      await press("Delete");
      await see(admin.getByRole("status"), "Deleted user bob");
      await assert.rejects(client.describeCluster(), /closed connection|authentication failed/i);
    },
  },
  {
    name: "sign in with an OAuth token",
    async run(stage) {
      const { page, useToken } = await withOAuth(stage);
      assert.deepEqual([await useToken(3600, "another-service"), await useToken(-60)], [403, 403]);
      await see(page.getByRole("alert"), "refused this token");
      await inspectPage(stage, page);
      await useToken(3600);
      await isAnn(page);
    },
  },
  {
    name: "a session expires with its token, and the next sign-in returns to the page",
    async run(stage) {
      const { page, useToken } = await withOAuth(stage);
      // On a busy machine, a short token may expire before it is used.
      for (let seconds = 5; (await useToken(seconds)) !== 303; seconds *= 2) assert.ok(seconds < 100);
      await page.waitForURL(/\/topic\?/, { waitUntil: "commit" });
      await page.getByRole("heading", { name: "Sign in" }).waitFor();
      const download = await page.request.get("/download?name=orders&record=0-0&part=value");
      assert.doesNotMatch(await download.text(), /first-order/);
      await useToken(3600);
      await isAnn(page);
    },
  },
  {
    name: "inside a broker with TLS, also behind nginx, and with a new certificate",
    async run(stage) {
      const folder = scratchFolder();
      const [ofNode, ofConsole, trusted] = ["node", "console", "trusted"].map((name) => join(folder, `${name}.pem`));
      writeFileSync(trusted, issue(ofNode).toString());
      issue(ofConsole);
      const port = await freePort();
      const settings = [
        "sasl.enabled.mechanisms=PLAIN",
        PLAIN,
        ...["keystore", "truststore"].map((store) => `ssl.${store}.type=PEM`),
        `ssl.keystore.location=${ofNode}`,
        `ssl.truststore.location=${trusted}`,
        `listener.name.console.ssl.keystore.location=${ofConsole}`,
        `klamm.console.listener=https://127.0.0.1:${port}`,
        "klamm.console.write=true",
        "klamm.console.proxies=127.0.0.1",
      ];
      const { node } = await start(stage, settings, { protocol: "SASL_SSL" });
      await node.run("acl allow ann write --topic orders");
      const direct = `https://127.0.0.1:${port}`;
      const proxy = stage.own(await startNginx({ "/kafka/": `${direct}/` }, ofNode));
      for (const [index, base] of [direct, `${proxy.origin}/kafka`].entries()) {
        const page = await stage.open(`${base}/topic?name=orders&live=1`, { ignoreHTTPSErrors: true });
        await signIn(page, "ann");
        await page.getByRole("link", { name: "Produce" }).click();
        const { preview, field, press } = dialogOf(page);
        await field("Value").fill(`typed-${index}`);
        await see(preview, `produce orders typed-${index}`);
        await press("Produce");
        await see(page.getByRole("complementary"), `typed-${index}`);
        assert.ok(page.url().startsWith(`${base}/topic?`));
        assert.ok((await page.context().cookies()).every((cookie) => cookie.secure && cookie.httpOnly));
        await page.goto(`${base}/topic?name=orders&live=1`);
        await node.run(`produce orders live-${index}`);
        await see(records(page), `live-${index}`);
      }

      issue(ofConsole);
      await until("the new certificate", async () => {
        const socket = connect({ host: "127.0.0.1", port, ca: readFileSync(ofConsole) });
        await once(socket, "secureConnect");
        return socket.destroy();
      });
    },
  },
];
