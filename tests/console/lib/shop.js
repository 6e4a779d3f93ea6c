// The topics of an invented web shop, and their records.

/** @typedef {import('kafkajs').Message} Message */

/**
 * @typedef {object} Topic
 * @property {string} name
 * @property {number} partitions
 * @property {number} rate Records a second, on average.
 * @property {(time: number) => Message} record
 * @property {Record<string, string>} [configs]
 */

let seed = 47;

/** A number from 0 to 1. Every run draws the same ones. */
export function random() {
  seed = (Math.imul(seed, 1_664_525) + 1_013_904_223) >>> 0;
  return seed / 2 ** 32;
}

/** @param {number} limit */
const below = (limit) => Math.floor(random() * limit);

/**
 * One of the items. Earlier ones are likelier.
 * @template T
 * @param {T[]} items
 */
const pick = (items) => /** @type {T} */ (items[Math.floor(random() ** 1.5 * items.length)]);

/** @param {number} length */
const hex = (length) => Array.from({ length }, () => below(16).toString(16)).join("");

/** @param {number} time */
const iso = (time) => new Date(time).toISOString();

const NAMES = ["Ada Okafor", "Jonas Müller", "Mei Tanaka", "Lucía Ortega", "Ravi Menon", "Zoë Dubois", "Omar Haddad"];
const CITIES = ["Berlin", "Lisbon", "Osaka", "Toronto", "Zürich", "Nairobi", "São Paulo"];
const PRODUCTS = [
  { sku: "MUG-330", name: "Enamel mug", price: 12.5 },
  { sku: "LAMP-07", name: "Head lamp", price: 39.9 },
  { sku: "PACK-28", name: "Day pack, 28 l", price: 89 },
  { sku: "ROPE-60", name: "Climbing rope, 60 m", price: 164.95 },
  { sku: "TENT-2P", name: "Tent for two", price: 329 },
];
const COMPACTED = { "cleanup.policy": "compact" };

let lastOrder = 100_000;
const recentOrder = () => `ord-${lastOrder - below(50)}`;
const customerId = () => 1 + below(400);

/**
 * @param {string | null} key
 * @param {object} value
 * @param {Record<string, string>} headers
 * @returns {Message}
 */
const json = (key, value, headers = {}) => ({ key, value: JSON.stringify(value), headers });

/** @param {number} time */
function order(time) {
  const id = `ord-${++lastOrder}`;
  const items = Array.from({ length: 1 + below(3) }, () => ({ ...pick(PRODUCTS), quantity: 1 + below(3) }));
  const total = Math.round(items.reduce((sum, item) => sum + item.price * item.quantity * 100, 0)) / 100;
  const customer = { id: customerId(), name: pick(NAMES), city: pick(CITIES) };
  const status = pick(["placed", "paid", "packed", "cancelled"]);
  const headers = { source: pick(["web", "ios", "android"]), "content-type": "application/json", "trace-id": hex(16) };
  return json(
    id,
    { id, status, total, currency: "EUR", customer, items, gift: random() < 0.1, at: iso(time) },
    headers,
  );
}

function customer() {
  const id = customerId();
  if (random() < 0.08) return { key: `${id}`, value: null };
  return json(`${id}`, {
    id,
    name: pick(NAMES),
    city: pick(CITIES),
    tier: pick(["basic", "plus", "pro"]),
    phone: null,
  });
}

/** Bytes with the frame of a schema registry: a zero and the schema's id. */
function reading() {
  const value = Buffer.alloc(21);
  value.writeUInt32BE(17, 1);
  value.writeDoubleLE(2 + random() * 4, 5);
  value.writeDoubleLE(40 + random() * 20, 13);
  return { key: `cooler-${below(24)}`, value };
}

/** @param {number} time */
function logLine(time) {
  const event = pick([
    `INFO  checkout completed order=${recentOrder()} took=${20 + below(200)}ms`,
    `INFO  cart updated customer=${customerId()}`,
    `WARN  payment provider is slow, retrying attempt=${1 + below(3)}`,
    "ERROR address lookup failed: connection reset by peer",
  ]);
  return { value: `${iso(time)} ${event}`, headers: { host: `web-${1 + below(4)}` } };
}

/** A record for the queue of emails. */
export const email = () =>
  json(null, {
    to: `customer${customerId()}@example.org`,
    template: pick(["receipt", "shipped"]),
    order: recentOrder(),
  });

/** A record that is written in a transaction. */
export const invoice = () => json(recentOrder(), { number: `INV-${hex(6)}`, net: pick(PRODUCTS).price, vat: 0.19 });

const payment = () =>
  json(recentOrder(), { id: `pay-${hex(8)}`, amount: pick(PRODUCTS).price, method: pick(["card", "sepa", "wallet"]) });
const shipment = () =>
  json(recentOrder(), { parcel: hex(12), state: pick(["label printed", "on its way", "delivered"]), to: pick(CITIES) });
const stock = () => json(`${pick(PRODUCTS).sku}/${pick(CITIES)}`, { available: below(500), reserved: below(20) });
const click = () =>
  json(`session-${below(70) ** 2}`, {
    page: `/products/${pick(PRODUCTS).sku}`,
    event: pick(["view", "scroll", "add"]),
  });
const alert = () => json(recentOrder(), { rule: pick(["velocity", "new device"]), score: 70 + below(30) });

/** @type {Topic[]} */
export const TOPICS = [
  { name: "orders", partitions: 6, rate: 5, record: order, configs: { "retention.ms": `${30 * 86_400_000}` } },
  { name: "payments", partitions: 6, rate: 3, record: payment },
  { name: "shipments", partitions: 3, rate: 1.5, record: shipment },
  { name: "customers", partitions: 3, rate: 0.4, record: customer, configs: COMPACTED },
  { name: "inventory.levels", partitions: 3, rate: 1, record: stock, configs: COMPACTED },
  { name: "web.clickstream", partitions: 12, rate: 9, record: click, configs: { "retention.ms": "86400000" } },
  { name: "warehouse.sensors", partitions: 4, rate: 2, record: reading },
  { name: "app.logs", partitions: 3, rate: 2, record: logLine, configs: { "retention.bytes": `${2 ** 30}` } },
  { name: "fraud.alerts", partitions: 1, rate: 0.02, record: alert },
  { name: "returns", partitions: 3, rate: 0, record: shipment },
  { name: "invoices", partitions: 2, rate: 0, record: invoice },
  { name: "emails", partitions: 1, rate: 0, record: email },
  {
    name: "dlq.emails",
    partitions: 1,
    rate: 0,
    record: email,
    configs: { "errors.deadletterqueue.group.enable": "true" },
  },
];

/**
 * The factor on a topic's rate at a time: slow and quick waves around 1.
 * @param {Topic} topic
 * @param {number} time
 */
export function wave(topic, time) {
  const minutes = time / 60_000 + topic.name.length * 7;
  return 1 + 0.35 * Math.sin(minutes / 5) + 0.2 * Math.sin(minutes * 0.9) + 0.15 * Math.sin(minutes * 9);
}
