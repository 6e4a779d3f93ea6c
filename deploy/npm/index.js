// Runs `klamm dev` for a test suite. index.d.ts documents the interface.
'use strict';

const { spawn } = require('node:child_process');
const { join } = require('node:path');
// Test frameworks may replace the global timers with fake ones.
const { clearTimeout, setTimeout } = require('node:timers');

const binary = join(__dirname, 'bin', 'klamm');

class Cluster {
  #child;
  #closed;
  #timeoutMs;
  #errors = '';

  static async start({ nodes = 3, config = {}, timeoutMs = 60_000, schemaRegistry = true } = {}) {
    const overrides = Object.entries(config).map(([key, value]) => `--override=${key}=${value}`);
    const cluster = new Cluster();
    cluster.#timeoutMs = timeoutMs;
    const [registry, lastKey] = schemaRegistry ? ['--schema-registry-port=0', 'schema.registry.url'] : ['--no-schema-registry', 'metrics'];
    await cluster.#run([`--nodes=${nodes}`, registry, ...overrides], lastKey);
    return cluster;
  }

  async stop() {
    if ((await this.#end()) !== 0) throw new Error(`the cluster didn't stop cleanly\n${this.#errors}`);
  }

  [Symbol.asyncDispose]() {
    return this.stop();
  }

  async #run(options, lastKey) {
    const child = spawn(binary, ['dev', '--ephemeral', '--free-ports', '--quiet', '--stop-with-stdin', ...options]);
    this.#child = child;
    this.#closed = new Promise((resolve) => child.on('close', resolve));
    child.on('error', (error) => (this.#errors += error.message));
    child.stderr.setEncoding('utf8').on('data', (text) => (this.#errors += text));
    let output = '';
    let timer;
    const address = (key) => output.match(new RegExp(`^${key}=(.*)\n`, 'm'))?.[1];
    const failure = await new Promise((resolve) => {
      timer = setTimeout(resolve, this.#timeoutMs, `the cluster didn't start within ${this.#timeoutMs} ms`);
      this.#closed.then(() => resolve("the cluster didn't start"));
      child.stdout.setEncoding('utf8').on('data', (text) => {
        output += text;
        if (address(lastKey)) resolve();
      });
    });
    clearTimeout(timer);
    if (failure) {
      await this.#end();
      throw new Error(`${failure}\n${this.#errors}`);
    }
    this.bootstrapServers = address('bootstrap.servers');
    this.brokers = this.bootstrapServers.split(',');
    this.metricsUrl = address('metrics');
    this.schemaRegistryUrl = address('schema.registry.url') ?? '';
    // A cluster that is never stopped must not keep the test process alive.
    for (const handle of [child, ...child.stdio]) handle.unref();
  }

  async #end() {
    this.#child.ref();
    this.#child.stdin.destroy();
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), this.#timeoutMs);
    const code = await this.#closed;
    clearTimeout(timer);
    return code;
  }
}

module.exports = { Cluster, binary };
