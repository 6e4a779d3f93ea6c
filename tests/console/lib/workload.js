// Fills a cluster with the past hour of the shop, and keeps it busy: producers, groups, a queue and a transaction.
import { setTimeout as sleep } from "node:timers/promises";
import kafkajs from "kafkajs";
import { end, spawnKlamm, until } from "./processes.js";
import { email, invoice, random, TOPICS, wave } from "./shop.js";

/** @typedef {import('./cluster.js').Cluster} Cluster */

const MINUTE = 60_000;
const TICK_MS = 500;
const createPartitioner = kafkajs.Partitioners.DefaultPartitioner;

/**
 * The consumer groups. `position` is the record time up to which a group has read, given the time and the start.
 * @type {{name: string, topics: string[], members: number, position: (now: number, start: number) => number}[]}
 */
const GROUPS = [
  { name: "billing", topics: ["orders", "payments"], members: 2, position: (now) => now - 300 },
  { name: "search-indexer", topics: ["customers", "inventory.levels"], members: 1, position: (now) => now },
  {
    name: "analytics",
    topics: ["web.clickstream", "orders"],
    members: 3,
    position: (now, start) => start - 4 * MINUTE + (now - start) * 0.8,
  },
  { name: "warehouse-sync", topics: ["shipments"], members: 1, position: (_, start) => start - 12 * MINUTE },
  { name: "nightly-export", topics: ["orders"], members: 0, position: (_, start) => start - 40 * MINUTE },
];

export class Workload {
  #cluster;
  #producer;
  #start = Date.now();
  #stopped = new AbortController();
  /** The timestamp of each record, by topic and partition. */
  #times = new Map(TOPICS.map(({ name, partitions }) => [name, Array.from({ length: partitions }, noTimes)]));
  #partitioner = createPartitioner();
  /** @type {(() => Promise<unknown>)[]} */
  #endings = [];

  /** @param {Cluster} cluster */
  constructor(cluster) {
    this.#cluster = cluster;
    this.#producer = this.#keep(cluster.client("shop").producer({ createPartitioner }));
  }

  /**
   * Returns when the past is written and all groups have offsets.
   * @param {Cluster} cluster
   * @param {{past?: number}} options `past` is the share of the past hour's records that is written.
   */
  static async start(cluster, { past = 1 } = {}) {
    const workload = new Workload(cluster);
    await workload.#createTopics();
    // The first commit creates the topic of offsets. Members of kafkajs give up while it isn't ready.
    await until("a coordinator", () =>
      cluster.run("group reset-offsets billing --topic orders --to-earliest --execute"),
    );
    await workload.#producer.connect();
    for (let time = workload.#start - 64 * MINUTE; time < workload.#start; time += 2 * MINUTE) {
      await workload.#produce(time, time + 2 * MINUTE, past);
    }
    let produced = workload.#start;
    workload.#repeat(TICK_MS, () => {
      const from = produced;
      produced = Date.now();
      return workload.#produce(from, produced, 1);
    });
    await Promise.all([...GROUPS.map((group) => workload.#consume(group)), workload.#queue(), workload.#transact()]);
    return workload;
  }

  async stop() {
    this.#stopped.abort();
    await Promise.allSettled(this.#endings.map((ending) => ending()));
  }

  /**
   * Disconnects the client at the end.
   * @template {{disconnect: () => Promise<void>}} T
   * @param {T} client
   */
  #keep(client) {
    this.#endings.push(() => client.disconnect());
    return client;
  }

  /**
   * Repeats a step until the end. A step may fail, because stories kill nodes.
   * @param {number} pauseMs
   * @param {() => Promise<unknown>} step
   */
  async #repeat(pauseMs, step) {
    while (await this.#pause(pauseMs)) await step().catch(() => {});
  }

  /**
   * Returns whether the workload still runs.
   * @param {number} ms
   */
  #pause(ms) {
    return sleep(ms, true, { signal: this.#stopped.signal }).catch(() => false);
  }

  async #createTopics() {
    for (const { name, partitions, configs = {} } of TOPICS) {
      const options = Object.entries(configs).map(([key, value]) => ` --config ${key}=${value}`);
      await this.#cluster.run(`topic create ${name} --partitions ${partitions}${options.join("")}`);
    }
  }

  /**
   * Writes the records of a span of time.
   * @param {number} from
   * @param {number} to
   * @param {number} share
   */
  async #produce(from, to, share) {
    const topicMessages = TOPICS.map((topic) => {
      const count = Math.floor((topic.rate * share * wave(topic, from) * (to - from)) / 1000 + random());
      const partitions = this.#times.get(topic.name) ?? [];
      const partitionMetadata = partitions.map((_, partitionId) => ({ partitionId, ...LED }));
      const messages = Array.from({ length: count }, (_, index) => {
        const time = Math.floor(from + ((index + random()) * (to - from)) / count);
        const message = topic.record(time);
        const partition = this.#partitioner({ topic: topic.name, partitionMetadata, message });
        return { ...message, partition, timestamp: `${time}` };
      });
      return { topic: topic.name, messages };
    }).filter(({ messages }) => messages.length > 0);
    await this.#producer.sendBatch({ topicMessages });
    for (const { topic, messages } of topicMessages) {
      for (const { partition, timestamp } of messages) this.#times.get(topic)?.[partition]?.push(Number(timestamp));
    }
  }

  /**
   * The members fetch nothing, which keeps the load small. One of them commits the offsets of the group's position.
   * @param {(typeof GROUPS)[number]} group
   */
  async #consume({ name, topics, members, position }) {
    const offsets = () => {
      const limit = position(Date.now(), this.#start);
      return topics.flatMap((topic) =>
        (this.#times.get(topic) ?? []).map((times, partition) => {
          return { topic, partition, offset: `${times.findLastIndex((time) => time <= limit) + 1}` };
        }),
      );
    };
    const join = async (/** @type {number} */ number) => {
      const options = { groupId: name, heartbeatInterval: 1000, maxWaitTimeInMs: 1000, sessionTimeout: 45_000 };
      const member = this.#keep(this.#cluster.client(`${name}-${number}`).consumer(options));
      await member.subscribe({ topics });
      const pause = () => member.pause(topics.map((topic) => ({ topic })));
      member.on(member.events.GROUP_JOIN, pause);
      await member.run({ autoCommit: false, eachBatchAutoResolve: false, eachBatch: async () => {} });
      return member;
    };
    const first = await join(1);
    await until(`a commit of ${name}`, () => first.commitOffsets(offsets()).then(() => true));
    if (members === 0) return first.disconnect();
    await Promise.all(Array.from({ length: members - 1 }, (_, index) => join(index + 2)));
    this.#repeat(1000, () => first.commitOffsets(offsets()));
  }

  /** A share group with dead letters, and with slow workers that always hold some records. */
  async #queue() {
    const send = (/** @type {number} */ count) =>
      this.#producer.send({ topic: "emails", messages: Array.from({ length: count }, email) });
    const configs = [
      "share.auto.offset.reset=earliest",
      "errors.deadletterqueue.topic.name=dlq.emails",
      "errors.deadletterqueue.copy.record.enable=true",
    ];
    await this.#cluster.run(`config alter group email-workers --config ${configs.join(" --config ")}`);
    const consume = "consume emails --share --group email-workers --max-messages";
    await send(7);
    await this.#cluster.run(`${consume} 7 --acknowledge reject`);
    await send(60);
    this.#repeat(2000, () => send(3));
    // The command holds its records while it can't print them. So each line is longer than the pipe's buffer.
    const words = [...`${consume} 12 -b ${this.#cluster.bootstrap} --format`.split(" "), " ".repeat(120_000)];
    const work = async () => {
      const worker = spawnKlamm(words);
      worker.stderr.resume();
      if (await this.#pause(13_000)) worker.stdout.resume();
      await this.#pause(1000);
      await end(worker, "SIGKILL");
    };
    this.#repeat(0, work);
    this.#pause(7000).then(() => this.#repeat(0, work));
  }

  /** A committed and an aborted transaction. Then there is always an open one, of up to ten minutes. */
  async #transact() {
    const options = { transactionalId: "invoice-writer", transactionTimeout: 15 * MINUTE, maxInFlightRequests: 1 };
    const producer = this.#keep(this.#cluster.client("invoicing").producer({ ...options, createPartitioner }));
    await producer.connect();
    const begin = async (/** @type {number} */ count) => {
      const transaction = await producer.transaction();
      await transaction.send({ topic: "invoices", messages: Array.from({ length: count }, invoice) });
      return transaction;
    };
    await (await begin(20)).commit();
    await (await begin(4)).abort();
    await (await begin(10)).commit();
    let open = await begin(5);
    this.#repeat(10 * MINUTE, async () => {
      await open.commit();
      open = await begin(5);
    });
  }
}

/** What the partitioner needs to know of a partition. */
const LED = { leader: 0, partitionErrorCode: 0, replicas: [], isr: [] };

/** @returns {number[]} */
function noTimes() {
  return [];
}
