// Child processes, ports and waiting. Every child ends with this program.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** @typedef {import('node:child_process').ChildProcessWithoutNullStreams} Child */

/** The longest wait for anything. It only ends a run that has failed. A busy console may poll once a minute. */
export const PATIENCE_MS = 180_000;

/** @type {Set<Child>} */
const children = new Set();
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

/**
 * Starts the binary under test, without the user's own profile and login.
 * @param {string[]} words
 */
export function spawnKlamm(words, env = {}) {
  const { KLAMM_BIN, KLAMM_BOOTSTRAP, KLAMM_COMMAND_CONFIG, ...rest } = process.env;
  if (!KLAMM_BIN) throw new Error("KLAMM_BIN must name the binary");
  return adopt(spawn(KLAMM_BIN, words, { env: { ...rest, ...env, KLAMM_PROFILE: "" } }));
}

/**
 * Makes a child end with this program.
 * @param {Child} child
 */
export function adopt(child) {
  children.add(child);
  child.on("exit", () => children.delete(child));
  // A child that ends early closes its input. Its exit code reports the failure.
  child.stdin.on("error", () => {});
  return child;
}

/**
 * Collects what a child prints. The result returns the last 100 kB.
 * @param {import('node:stream').Readable[]} streams
 */
export function collect(...streams) {
  let text = "";
  for (const stream of streams) {
    stream.setEncoding("utf8").on("data", (more) => {
      text = (text + more).slice(-100_000);
    });
  }
  return () => text;
}

/**
 * Runs a command of the binary, and returns its output.
 * @param {string[]} words
 */
export async function klamm(words, input = "") {
  const child = spawnKlamm(words);
  const [output, errors] = [collect(child.stdout), collect(child.stderr)];
  child.stdin.end(input);
  const [code] = await once(child, "close");
  if (code !== 0) throw new Error(`klamm ${words.join(" ").slice(0, 200)}: exit code ${code}\n${errors()}${output()}`);
  return output();
}

/**
 * Sends a signal, and waits until the child has ended.
 * @param {Child} child
 * @param {NodeJS.Signals} signal
 */
export async function end(child, signal = "SIGKILL") {
  if (!children.has(child)) return;
  child.kill(signal);
  await once(child, "exit");
}

/**
 * Polls until `attempt` returns a true value without throwing.
 * @template T
 * @param {string} what
 * @param {() => T | Promise<T>} attempt
 * @returns {Promise<NonNullable<T>>}
 */
export async function until(what, attempt) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    let cause;
    try {
      const value = await attempt();
      if (value) return value;
    } catch (error) {
      cause = error;
    }
    if (Date.now() > deadline) throw new Error(`waited in vain for ${what}`, { cause });
    await sleep(50);
  }
}

/** @type {Set<number>} */
const taken = new Set();

/** A free port below the ephemeral range, so that no outgoing connection takes it while its node is down. */
export async function freePort() {
  for (;;) {
    const port = 15_000 + Math.floor(Math.random() * 17_000);
    if (taken.has(port)) continue;
    taken.add(port);
    const server = createServer().listen(port, "127.0.0.1");
    const isFree = await once(server, "listening").then(Boolean, () => false);
    if (!isFree) continue;
    await once(server.close(), "close");
    return port;
  }
}
