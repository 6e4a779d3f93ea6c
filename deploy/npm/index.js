// Runs `klamm dev` for a test suite. index.d.ts documents the interface.
const { readFileSync } = require('node:fs');
const { Agent } = require('node:https');
const { binary } = require('./binary.js');
const { DevProcess } = require('./dev-process.js');

const CLIENT_PREFIX = 'librdkafka.';

class Cluster {
  #dev;

  /** @param {InstanceType<typeof DevProcess>} dev @param {Record<string, string>} greeting */
  constructor(dev, greeting) {
    this.#dev = dev;
    this.bootstrapServers = greeting['bootstrap.servers'];
    this.brokers = this.bootstrapServers.split(',');
    this.metricsUrl = greeting.metrics;
    this.schemaRegistryUrl = greeting['schema.registry.url'] ?? '';
    const settings = Object.entries(greeting).filter(([key]) => key.startsWith(CLIENT_PREFIX));
    const config = Object.fromEntries(settings.map(([key, value]) => [key.slice(CLIENT_PREFIX.length), value]));
    this.clientConfig = config;
    const security = 'sasl.mechanism' in config && {
      ssl: { ca: readFileSync(config['ssl.ca.location'], 'utf8') },
      sasl: { mechanism: config['sasl.mechanism'].toLowerCase(), username: config['sasl.username'], password: config['sasl.password'] },
    };
    this.kafkaJsConfig = { brokers: this.brokers, ...security };
    const userInfo = greeting['registry.basic.auth.user.info'];
    const agent = userInfo && new Agent({ ca: readFileSync(greeting['registry.ssl.ca.location']) });
    const [username, password] = userInfo?.split(':') ?? [];
    this.schemaRegistryConfig = {
      baseURLs: [this.schemaRegistryUrl],
      ...(agent && { basicAuthCredentials: { credentialsSource: 'USER_INFO', userInfo }, createAxiosDefaults: { httpsAgent: agent } }),
    };
    this.kafkaJsRegistryConfig = { host: this.schemaRegistryUrl, ...(agent && { auth: { username, password }, agent }) };
  }

  /** @param {import('./index.js').ClusterOptions} options */
  static async start({ nodes = 3, config = {}, timeoutMs = 60_000, schemaRegistry = true, topics = {}, secure = false } = {}) {
    const options = Object.entries(config).map(([key, value]) => `--override=${key}=${value}`);
    options.push(`--nodes=${nodes}`, schemaRegistry ? '--schema-registry-port=0' : '--no-schema-registry');
    if (secure) options.push('--secure');
    const dev = new DevProcess(options, timeoutMs);
    const cluster = new Cluster(dev, await dev.nextAnswer("the cluster didn't start"));
    try {
      for (const [topic, partitions] of Object.entries(topics)) await cluster.createTopic(topic, partitions);
    } catch (error) {
      await cluster.stop();
      throw error;
    }
    return cluster;
  }

  /** @param {string} topic @param {number} partitions @param {Record<string, string | number | boolean>} config */
  async createTopic(topic, partitions, config = {}) {
    const settings = Object.entries(config).map(([key, value]) => `${key}=${value}`);
    await this.#dev.ask(['create', topic, partitions, ...settings].join(' '));
  }

  /** @param {string} topic @param {number} partition */
  async leader(topic, partition) {
    return Number((await this.#dev.ask(`leader ${topic} ${partition}`)).leader);
  }

  /** @param {number} node */
  async kill(node) {
    await this.#dev.ask(`kill ${node}`);
  }

  /** @param {number} node */
  async restart(node) {
    await this.#dev.ask(`restart ${node}`);
  }

  /** @param {number} node */
  async pause(node) {
    await this.#dev.ask(`pause ${node}`);
  }

  /** @param {number} node */
  async resume(node) {
    await this.#dev.ask(`resume ${node}`);
  }

  stop() {
    return this.#dev.stop();
  }

  [Symbol.asyncDispose]() {
    return this.stop();
  }
}

module.exports = { Cluster, binary };
