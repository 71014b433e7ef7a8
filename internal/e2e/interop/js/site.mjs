// Drives MQTT.js against a broker with a special configuration: node site.mjs SCENARIO
//
// A scenario begins with its web service, and prints "service URL". Then it reads a line with the
// URL of the broker. It prints "ok" and ends with status 0, or throws. The test limits the time.
import assert from 'node:assert/strict'
import { EventEmitter, on, once } from 'node:events'
import { createServer } from 'node:http'
import { createInterface } from 'node:readline'
import { json } from 'node:stream/consumers'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import mqtt from 'mqtt'

const notAuthorized = 0x87
const quotaExceeded = 0x97
const payloadFormatInvalid = 0x99

let brokerURL

// begin serves answer, which turns the JSON of a request into a status and a body. It returns when
// the broker runs.
async function begin(answer) {
  const server = createServer(async (request, response) => {
    const [status, body] = await answer(request.method === 'POST' ? await json(request) : null)
    response.writeHead(status, { 'Content-Type': 'application/json' }).end(JSON.stringify(body))
  })
  server.keepAliveTimeout = 0
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const input = createInterface({ input: process.stdin }).on('close', () => process.exit(1))
  console.log(`service http://127.0.0.1:${server.address().port}/`)
  brokerURL = (await once(input, 'line'))[0]
}

// connect returns a client whose next() gives its next message as "TOPIC PAYLOAD".
async function connect(options = {}) {
  const client = await mqtt.connectAsync(brokerURL, { protocolVersion: 5, reconnectPeriod: 0, ...options }, false)
  const messages = on(client, 'message')
  client.next = async () => (await messages.next()).value.slice(0, 2).join(' ')
  client.send = (topic, text) => client.publishAsync(topic, text, { qos: 1 })
  return client
}

// The forms of acl. Each allows dev/1/# to the client 1, and nothing of secret/#.
const forms = {
  list: [{ permission: 'allow', action: 'all', topic: 'dev/${clientid}/#' }],
  denying: [
    { permission: 'deny', action: 'all', topic: 'secret/#' },
    { permission: 'allow', action: 'all', topic: '#' },
  ],
  actions: { pub: ['dev/1/#'], sub: ['dev/1/#'] },
  all: { all: ['dev/${clientid}/#'] },
}

// checkForms logs in once for each form, with its name as the user name.
async function checkForms(passwordFor) {
  for (const username of Object.keys(forms)) {
    console.log('form', username)
    const client = await connect({ clientId: '1', username, password: await passwordFor(username) })
    await client.subscribeAsync('dev/1/#')
    await assert.rejects(client.subscribeAsync('secret/#'), (err) => err.packet.granted[0] === notAuthorized)
    await assert.rejects(client.send('secret/a', 'no'), { code: notAuthorized })
    await client.send('dev/1/a', username)
    assert.equal(await client.next(), `dev/1/a ${username}`)
    await client.endAsync()
  }
}

const scenarios = {
  async token() {
    const { publicKey, privateKey } = await generateKeyPair('ES256')
    const header = { alg: 'ES256', kid: 'key' }
    const keys = [{ ...(await exportJWK(publicKey)), ...header }]
    await begin(() => [200, { keys }])
    await checkForms((name) =>
      new SignJWT({ acl: forms[name] }).setProtectedHeader(header).setSubject(name).setExpirationTime('1h').sign(privateKey))
  },

  async login() {
    await begin(({ username }) => [200, { result: 'allow', acl: forms[username] }])
    await checkForms(() => 'secret')
  },

  // The hook is asked about orders/#.
  async hook() {
    const hang = new EventEmitter()
    await begin(async ({ payload, clientid }) => {
      const text = Buffer.from(payload, 'base64').toString()
      if (text === 'hang') {
        hang.emit('begun')
        await once(hang, 'over')
      }
      if (text === 'change') {
        return [200, { topic: `orders/${clientid}`, payload: btoa('changed') }]
      }
      return [text === 'refuse' ? 422 : 204]
    })
    const [reader, writer, other] = await Promise.all(['reader', 'writer', 'other'].map((clientId) => connect({ clientId })))
    await reader.subscribeAsync('#')
    await assert.rejects(writer.send('orders/new', 'refuse'), { code: payloadFormatInvalid })
    await writer.send('orders/new', 'change')
    assert.equal(await reader.next(), 'orders/writer changed')

    const begun = once(hang, 'begun')
    const held = writer.send('orders/new', 'hang')
    await begun
    for (const client of [other, await connect()]) {
      for (const topic of ['news', 'orders/other']) {
        await client.send(topic, 'meanwhile')
        assert.equal(await reader.next(), `${topic} meanwhile`)
      }
    }
    hang.emit('over')
    await held
    assert.equal(await reader.next(), 'orders/new hang')
  },

  // A client may publish 20 messages an hour.
  async refused() {
    await begin(() => [404])
    const [reader, writer] = [await connect(), await connect()]
    await reader.subscribeAsync('a')
    for (let i = 0; i < 20; i++) {
      await writer.send('a', `${i}`)
      assert.equal(await reader.next(), `a ${i}`)
    }
    await assert.rejects(writer.send('a', 'too many'), { code: quotaExceeded })
    await reader.send('a', 'own')
    assert.equal(await reader.next(), 'a own')
    await writer.subscribeAsync('b') // it is still connected
  },
}

await scenarios[process.argv[2]]()
console.log('ok')
process.exit(0)
