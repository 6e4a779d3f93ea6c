// One run of `klamm dev --control`. docs/reference/dev-control.md defines its protocol.
const { spawn } = require('node:child_process');
const { createInterface } = require('node:readline');
// Test frameworks may replace the global timers with fake ones.
const { clearTimeout, setTimeout } = require('node:timers');
const { binary } = require('./binary.js');

/** @typedef {Record<string, string>} Answer */

class DevProcess {
  #child;
  /** @type {Promise<number | null>} */
  #closed;
  #timeoutMs;
  #errors = '';
  /** @type {((answer: Answer) => void)[]} The callers that wait, in the order of their commands. */
  #waiting = [];

  /** @param {string[]} options @param {number} timeoutMs */
  constructor(options, timeoutMs) {
    const child = spawn(binary, ['dev', '--ephemeral', '--free-ports', '--control', ...options]);
    this.#child = child;
    this.#timeoutMs = timeoutMs;
    this.#closed = new Promise((resolve) => child.on('close', resolve));
    child.on('error', (error) => (this.#errors += error.message));
    child.stderr.setEncoding('utf8').on('data', (text) => (this.#errors += text));
    // If the process has ended, the missing answer reports why.
    child.stdin.on('error', () => {});
    /** @type {Answer} */
    let answer = {};
    createInterface({ input: child.stdout }).on('line', (line) => {
      const [key, value] = line.split(/=(.*)/s);
      if (key) {
        answer[key] = key in answer ? `${answer[key]}\n${value}` : value;
      } else {
        this.#waiting.shift()?.(answer);
        answer = {};
      }
    });
    // A cluster that is never stopped must not keep the test process alive. During a wait, its timer does.
    for (const handle of [child, ...child.stdio]) /** @type {{ unref(): void }} */ (handle).unref();
  }

  /** @param {string} command @returns {Promise<Answer>} */
  async ask(command) {
    if (command.includes('\n')) throw new Error(`${JSON.stringify(command)} contains a line break`);
    this.#child.stdin.write(`${command}\n`);
    const answer = await this.nextAnswer(`the cluster didn't answer \`${command}\``);
    if ('error' in answer) throw new Error(answer.error);
    return answer;
  }

  /** @param {string} failure @returns {Promise<Answer>} */
  async nextAnswer(failure) {
    let timer;
    /** @type {Answer | string} */
    const outcome = await new Promise((resolve) => {
      this.#waiting.push(resolve);
      timer = setTimeout(resolve, this.#timeoutMs, `${failure} within ${this.#timeoutMs} ms`);
      this.#closed.then(() => resolve(`${failure}: it isn't running`));
    });
    clearTimeout(timer);
    if (typeof outcome !== 'string') return outcome;
    await this.#end();
    throw new Error(`${outcome}\n${this.#errors}`);
  }

  async stop() {
    if ((await this.#end()) !== 0) throw new Error(`the cluster didn't stop cleanly\n${this.#errors}`);
  }

  async #end() {
    this.#child.ref();
    this.#child.kill();
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), this.#timeoutMs);
    const code = await this.#closed;
    clearTimeout(timer);
    return code;
  }
}

module.exports = { DevProcess };
