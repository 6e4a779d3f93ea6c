// Real nodes on loopback, and the console for them.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import kafkajs from "kafkajs";
import { collect, end, freePort, klamm, spawnKlamm, until } from "./processes.js";

/** @typedef {import('./processes.js').Child} Child */

/** A new folder that is deleted when this program ends. */
export function scratchFolder() {
  const folder = mkdtempSync(join(tmpdir(), "klamm-console-"));
  process.on("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/** A running cluster, of Klamm or of Apache Kafka. */
export class Cluster {
  /** @param {string} bootstrap */
  constructor(bootstrap) {
    this.bootstrap = bootstrap;
  }

  /**
   * Runs a command of the binary against this cluster.
   * @param {string | string[]} words
   */
  run(words, input = "") {
    return klamm([...(typeof words === "string" ? words.split(" ") : words), "-b", this.bootstrap], input);
  }

  /** @param {string} clientId */
  client(clientId) {
    const brokers = this.bootstrap.split(",");
    const retry = { initialRetryTime: 50, maxRetryTime: 2000, retries: 20 };
    return new kafkajs.Kafka({
      brokers,
      clientId,
      retry,
      connectionTimeout: 10_000,
      logLevel: kafkajs.logLevel.NOTHING,
    });
  }
}

/** Nodes of the binary under test, each in a rack of its own. A killed node stays down until it is started. */
export class Nodes extends Cluster {
  /** @type {Map<number, Child>} */
  #running = new Map();
  #folder = scratchFolder();
  #env = {};
  /** @type {string[]} */
  controllers = [];

  /** @param {{count?: number, settings?: string[] | ((id: number) => string[]), listeners?: string[] | ((id: number) => string[]), env?: object}} options */
  static async start({ count = 3, settings = [], listeners = [], env = {} } = {}) {
    const ids = Array.from({ length: count }, (_, index) => index + 1);
    const places = await Promise.all(
      ids.map(async (id) => ({ id, client: await freePort(), controller: await freePort() })),
    );
    const nodes = new Nodes(places.map(({ client }) => `127.0.0.1:${client}`).join(","));
    nodes.#env = env;
    nodes.controllers = places.map(({ controller }) => `127.0.0.1:${controller}`);
    const voters = places.map(({ id, controller }) => `${id}@127.0.0.1:${controller}`).join(",");
    const [replicas, minIsr] = count >= 3 ? [3, 2] : [1, 1];
    for (const { id, client, controller } of places) {
      const more = typeof listeners === "function" ? listeners(id) : listeners;
      const lines = [
        "process.roles=broker,controller",
        `node.id=${id}`,
        `broker.rack=zone-${"abc"[(id - 1) % 3]}`,
        `controller.quorum.voters=${voters}`,
        [`listeners=PLAINTEXT://127.0.0.1:${client},CONTROLLER://127.0.0.1:${controller}`, ...more].join(","),
        "controller.listener.names=CONTROLLER",
        `log.dirs=${join(nodes.#folder, `node${id}`)}`,
        `default.replication.factor=${replicas}`,
        `min.insync.replicas=${minIsr}`,
        "auto.create.topics.enable=false",
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=6",
        `offsets.topic.replication.factor=${replicas}`,
        ...["transaction.state.log", "share.coordinator.state.topic"].flatMap((topic) => [
          `${topic}.num.partitions=3`,
          `${topic}.replication.factor=${replicas}`,
          `${topic}.min.isr=${minIsr}`,
        ]),
        ...(typeof settings === "function" ? settings(id) : settings),
      ];
      writeFileSync(join(nodes.#folder, `${id}.properties`), `${lines.join("\n")}\n`);
    }
    const logs = ids.map((id) => nodes.startNode(id));
    const isComplete = () => nodes.run(`topic create probe --dry-run --replication-factor ${count}`).then(() => true);
    await until("the nodes", isComplete).catch((cause) => {
      throw new Error(`the nodes didn't start:\n${logs.map((log) => log()).join("\n")}`, { cause });
    });
    return nodes;
  }

  /**
   * Starts a node, and returns its log.
   * @param {number} id
   */
  startNode(id) {
    const child = spawnKlamm(["server", join(this.#folder, `${id}.properties`)], this.#env);
    this.#running.set(id, child);
    return collect(child.stdout, child.stderr);
  }

  /** @param {number} id */
  async kill(id) {
    const child = this.#running.get(id);
    if (child) await end(child);
  }

  async stop() {
    await Promise.all([...this.#running.values()].map((child) => end(child)));
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/**
 * Starts a command that prints the link to a console.
 * @param {string[]} words
 */
export async function serve(words) {
  const child = spawnKlamm(words);
  const output = collect(child.stdout, child.stderr);
  const findLink = () => output().match(/^ *console[:= ]+(http\S+)\s/m)?.[1];
  await until("the console's link", () => findLink() || child.exitCode !== null);
  const link = findLink();
  if (!link) throw new Error(`klamm ${words.join(" ")} has ended:\n${output()}`);
  return { link, origin: new URL(link).origin, output, stop: () => end(child, "SIGTERM") };
}

/**
 * Starts `klamm console` for a cluster.
 * @param {Cluster} cluster
 * @param {{write?: boolean}} options
 */
export function startConsole(cluster, { write = true } = {}) {
  return serve(["console", "-b", cluster.bootstrap, "--listen", "127.0.0.1:0", ...(write ? ["--write"] : [])]);
}
