// One connection with an OAuth token, which neither logs in again nor reconnects.
import { once } from "node:events";
import { connect } from "node:net";

const API = { fetch: 1, saslHandshake: 17, apiVersions: 18, saslAuthenticate: 36 };

/**
 * A big-endian number of 1, 2 or 4 bytes.
 * @param {number} bytes
 * @param {number} value
 */
function int(bytes, value) {
  const buffer = Buffer.alloc(bytes);
  buffer.writeIntBE(value, 0, bytes);
  return buffer;
}

/**
 * @param {number} lengthBytes
 * @param {string} text
 */
const sized = (lengthBytes, text) => Buffer.concat([int(lengthBytes, text.length), Buffer.from(text)]);

export class BareClient {
  #socket;
  #chunks;

  /** @param {string} address */
  constructor(address) {
    const [host, port] = address.split(":");
    this.#socket = connect(Number(port), host).on("error", () => {});
    this.#chunks = this.#socket[Symbol.asyncIterator]();
  }

  /**
   * Whether the broker accepts the token.
   * @param {string} token
   */
  async logIn(token) {
    await this.#call(API.saslHandshake, 1, sized(2, "OAUTHBEARER"));
    const response = await this.#call(API.saslAuthenticate, 1, sized(4, `n,,\x01auth=Bearer ${token}\x01\x01`));
    if (!response) throw new Error("the broker has closed the connection during the login");
    return response.readInt16BE(8) === 0 && !response.includes("invalid_token");
  }

  /** Whether the broker answers a request. */
  async isServed() {
    return Boolean(await this.#call(API.apiVersions, 0));
  }

  /**
   * Waits for a record at this offset of the first partition. The result is empty if the broker closes the connection.
   * @param {string} topic
   * @param {number} offset
   */
  async fetch(topic, offset) {
    const limits = [int(4, -1), int(4, 3_600_000), int(4, 1), int(4, 1 << 20), int(1, 0)];
    const partition = [0, 0, offset, 1 << 20].map((value) => int(4, value));
    return String(
      (await this.#call(API.fetch, 4, ...limits, int(4, 1), sized(2, topic), int(4, 1), ...partition)) ?? "",
    );
  }

  /** Whether the broker has closed the connection. Nothing is sent. */
  get isClosed() {
    this.#socket.read(0);
    return this.#socket.readableEnded || this.#socket.destroyed;
  }

  async stop() {
    if (!this.#socket.closed) await once(this.#socket.destroy(), "close");
  }

  /**
   * @param {number} key
   * @param {number} version
   * @param {Buffer[]} fields
   */
  async #call(key, version, ...fields) {
    const request = Buffer.concat([int(2, key), int(2, version), int(4, 1), sized(2, "bare"), ...fields]);
    this.#socket.write(Buffer.concat([int(4, request.length), request]));
    let response = Buffer.alloc(0);
    while (response.length < 4 || response.length < 4 + response.readInt32BE(0)) {
      const { value } = await this.#chunks.next().catch(() => ({ value: undefined }));
      if (!value) return undefined;
      response = Buffer.concat([response, value]);
    }
    return response;
  }
}
