// Tests the installed npm package and its types.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { Cluster, binary } from 'klamm';

await assert.rejects(Cluster.start({ nodes: 0 }), /--nodes/);

await using cluster = await Cluster.start({ config: { 'num.partitions': 2 } });
const klamm = (command: string, input = '') =>
  execFileSync(binary, [...command.split(' '), '-b', cluster.bootstrapServers], { input, encoding: 'utf8', timeout: 60_000 });

assert.equal(cluster.brokers.length, 3);
klamm('topic create orders --timeout 50s');
klamm('produce orders --timeout 50s --partition 1', 'hello\n');
assert.equal(klamm('consume orders --timeout 50s --from-beginning -n 1'), 'hello\n');
assert.match(await (await fetch(cluster.metricsUrl)).text(), /klamm_/);
assert.deepEqual(await (await fetch(`${cluster.schemaRegistryUrl}/subjects`)).json(), []);
await cluster.stop();
await assert.rejects(fetch(cluster.metricsUrl));

await using plain = await Cluster.start({ nodes: 1, schemaRegistry: false });
assert.equal(plain.schemaRegistryUrl, '');
