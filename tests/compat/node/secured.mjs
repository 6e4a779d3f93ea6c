// The cases of security/cases.py with kafkajs and @platformatic/kafka.
import { existsSync, readFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { Consumer, Producer } from '@platformatic/kafka'
import kafkajs from 'kafkajs'
import { Inbox } from './adapter.mjs'

// A client has `write(value)`, and `read(inbox)`, which starts a consumer.
const clients = {
  async kafkajs({ topic, kind, brokers, tls, sasl }) {
    const kafka = new kafkajs.Kafka({
      brokers,
      ssl: tls,
      sasl: sasl && { ...sasl, oauthBearerProvider: async () => ({ value: sasl.password }) },
      connectionTimeout: 30_000,
      // The default is above the sessions' lifetime, so the client would log in before every request.
      reauthenticationThreshold: 1000,
      logLevel: kafkajs.logLevel.NOTHING
    })
    const producer = kafka.producer(kind === 'refused' ? { retry: { retries: 0 } } : { idempotent: true })
    await producer.connect()
    return {
      write: value => producer.send({ topic, messages: [{ value }] }),
      async read(inbox) {
        const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 500 })
        await consumer.subscribe({ topic, fromBeginning: true })
        await consumer.run({ eachMessage: async ({ message }) => inbox.put(message) })
      }
    }
  },

  async platformatic({ topic, kind, brokers, tls, sasl }) {
    const login = sasl && { sasl: { ...sasl, token: sasl.password } }
    const common = { clientId: 'platformatic', bootstrapBrokers: brokers, connectTimeout: 30_000, retryDelay: 100, tls, ...login }
    // An idempotent producer retries forever.
    const producer = new Producer({ ...common, idempotent: kind !== 'refused', acks: -1 })
    return {
      write: value => producer.send({ messages: [{ topic, value }] }),
      async read(inbox) {
        const stream = await new Consumer({ ...common, groupId: topic, maxWaitTime: 500 }).consume({ topics: [topic], mode: 'earliest' })
        stream.on('data', message => inbox.put(message)).on('error', error => inbox.fail(error))
      }
    }
  }
}

async function exchange([name, topic, kind, servers, mechanism, username, password]) {
  const sasl = mechanism === 'MTLS' ? undefined : { mechanism, username, password }
  const identity = sasl ? {} : { cert: readFileSync(`${username}.pem`), key: readFileSync(`${username}.key`) }
  const client = await clients[name]({ topic, kind, brokers: servers.split(','), tls: { ca: readFileSync('ca.pem'), ...identity }, sasl })
  const sent = []
  do {
    sent.push(String(sent.length).repeat(20_000))
    await client.write(Buffer.from(sent.at(-1)))
    await setTimeout(50)
  } while (kind === 'stay' && !existsSync(`${topic}.stop`))
  if (kind === 'write') return 'done'
  const inbox = new Inbox()
  await client.read(inbox)
  const read = await inbox.take(sent.length, 30_000)
  return read.map(({ value }) => value).join() === sent.join() ? 'done' : 'read other records'
}

function messages(error) {
  return error ? [error.message.trim(), ...[error.cause, error.errors?.[0]].flatMap(messages)] : []
}

const rows = readFileSync('cases.tsv', 'utf8').split('\n').map(line => line.split('\t')).filter(([name]) => name in clients)
await Promise.all(rows.map(async row => {
  const outcome = await exchange(row).catch(error => [...new Set(messages(error))].join(' '))
  console.log(`${row[1]}\t${outcome}`)
}))
// The clients are still connected.
process.exit()
