// Tests the installed npm package with Vitest and a real client.
import { Kafka } from 'kafkajs';
import { Cluster } from 'klamm';
import { expect, test } from 'vitest';

test('a secure cluster takes a record after a paused leader', async () => {
  await using cluster = await Cluster.start({ secure: true, topics: { orders: 1 } });
  expect(cluster.clientConfig['security.protocol']).toBe('SASL_SSL');
  expect(cluster.schemaRegistryConfig).toMatchObject({ basicAuthCredentials: { userInfo: expect.stringMatching(/^admin:./) } });
  expect(cluster.kafkaJsRegistryConfig).toMatchObject({ host: cluster.schemaRegistryUrl, auth: { username: 'admin' } });
  const leader = await cluster.leader('orders', 0);
  const [, next] = await Promise.all([cluster.pause(leader), cluster.leader('orders', 0), cluster.resume(leader)]);
  expect(next).not.toBe(leader);
  const producer = new Kafka(cluster.kafkaJsConfig).producer();
  await producer.connect();
  await producer.send({ topic: 'orders', messages: [{ value: 'hello' }] });
  await producer.disconnect();
});

test('errors give their reason', async () => {
  await expect(Cluster.start({ nodes: 1, config: { 'num.partitions': 'many' } })).rejects.toThrow(/its log.*num.partitions/s);
  await expect(Cluster.start({ nodes: 1, topics: { 'a/b': 1 } })).rejects.toThrow('a/b');
  const cluster = await Cluster.start({ nodes: 1 });
  await expect(cluster.kill(2)).rejects.toThrow('no node 2');
  await expect(cluster.createTopic('a 1\nkill', 1)).rejects.toThrow('line break');
  await expect(cluster.createTopic('a', 1, { 'cleanup.policy': 'shred' })).rejects.toThrow('invalid value shred');
  await cluster.stop();
  await expect(cluster.kill(1)).rejects.toThrow("isn't running");
});
