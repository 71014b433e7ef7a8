// Two tenants use the same names in a cluster: node tenants.mjs
//
// It prints "service URL" for the keys of its tokens, and reads a line with the addresses of the
// nodes. Then it asks the test for each event by a line. The test limits the time.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { setTimeout as pause } from 'node:timers/promises'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import mqtt from 'mqtt'

const { publicKey, privateKey } = await generateKeyPair('ES256')
const header = { alg: 'ES256', kid: 'key' }
const keys = JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), ...header }] })
const server = createServer((_, response) => response.end(keys))
await once(server.listen(0, '127.0.0.1'), 'listening')
const input = createInterface({ input: process.stdin }).on('close', () => process.exit(1))

async function ask(line) {
  console.log(line)
  return (await once(input, 'line'))[0]
}

async function until(holds) {
  while (!holds()) await pause(20)
}

const nodes = (await ask(`service http://127.0.0.1:${server.address().port}/`)).split(' ')
const persistent = { clean: false, properties: { sessionExpiryInterval: 3600 } }

// connect returns a client that retries, and whose set got has its messages as "TOPIC PAYLOAD".
async function connect(org, clientId, node, options = {}) {
  const password = await new SignJWT({ org }).setProtectedHeader(header).setSubject('ann').setExpirationTime('1h').sign(privateKey)
  const client = mqtt.connect(`mqtt://${nodes[node]}`, {
    protocolVersion: 5, clientId, username: 'ann', password, reconnectPeriod: 100, reconnectOnConnackError: true, ...options,
  })
  client.got = new Set()
  client.on('error', () => {}).on('message', (topic, text) => client.got.add(`${topic} ${text}`))
  client.connack = await new Promise((resolve) => client.once('connect', resolve))
  return client
}

const tenants = {}
for (const [i, org] of ['a', 'b'].entries()) {
  const [reader, worker] = [await connect(org, 'reader', i, persistent), await connect(org, 'worker', 2, persistent)]
  await reader.subscribeAsync(['#', '+/#', '$SYS/#', '$tenant/#'], { qos: 1 })
  await worker.subscribeAsync('$share/g/job', { qos: 1 })
  tenants[org] = { reader, worker }
}

async function round(n) {
  for (const org of Object.keys(tenants)) {
    const will = { topic: 'will', payload: org + n, qos: 1 }
    const writer = await connect(org, 'writer', 1, { will })
    await writer.publishAsync('job', org + n, { qos: 1, retain: true })
    writer.end(true)
  }
  for (const [org, { reader, worker }] of Object.entries(tenants)) {
    const late = await connect(org, 'late', 0)
    await late.subscribeAsync('#', { qos: 1 })
    await until(() => [reader, worker, late].every((c) => c.got.has(`job ${org}${n}`)) && reader.got.has(`will ${org}${n}`))
    for (const message of [...reader.got, ...worker.got, ...late.got]) {
      assert.match(message, new RegExp(`^(job|will) ${org}\\d$|^\\$SYS/broker/(clients/connected|publish/\\w+/\\w+) \\d+$`))
    }
    await late.endAsync()
  }
}

await round(1)
await ask('kill')
await round(2)

const { a, b } = tenants
await until(() => a.reader.connected && a.worker.connected)
const ends = [a.reader, a.worker].map((client) => new Promise((resolve) =>
  client.on('disconnect', (packet) => packet.reasonCode === 0x98 && resolve())))
console.log('suspend')
await Promise.any(ends) // the other one may be between two nodes
await until(() => !a.reader.connected && !a.worker.connected)
a.reader.end(true)
a.worker.end(true)

await ask('delete')
const next = await connect('a', 'reader', 1, persistent)
assert.equal(next.connack.sessionPresent, false)
await next.subscribeAsync('#', { qos: 1 })
await b.worker.publishAsync('job', 'b3', { qos: 1 })
await next.publishAsync('own', 'new', { qos: 1 })
await until(() => next.got.size > 0 && b.reader.got.has('job b3'))
assert.deepEqual([...next.got], ['own new'])
console.log('ok')
process.exit(0)
