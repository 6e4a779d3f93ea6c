// Starts IMAGE with Testcontainers' module, writes a record and reads it in a group.
import assert from 'node:assert/strict';
import { KafkaContainer } from '@testcontainers/kafka';
import { Kafka, logLevel } from 'kafkajs';

const container = await new KafkaContainer(process.env.IMAGE).start();
const kafka = new Kafka({ brokers: [`${container.getHost()}:${container.getMappedPort(9093)}`], logLevel: logLevel.NOTHING });
const producer = kafka.producer();
const consumer = kafka.consumer({ groupId: 'readers', maxWaitTimeInMs: 200 });
try {
  await producer.connect();
  await producer.send({ topic: 'orders', messages: [{ value: 'hello' }] });
  await consumer.connect();
  await consumer.subscribe({ topic: 'orders', fromBeginning: true });
  const { message } = await new Promise((eachMessage, reject) => consumer.run({ eachMessage }).catch(reject));
  assert.equal(message.value.toString(), 'hello');
} finally {
  await Promise.allSettled([producer.disconnect(), consumer.disconnect()]);
  await container.stop();
}
