// Subscribes at QoS 2 with a persistent session, and checks that each topic counts up from 0.
// Arguments: the number of messages, and the addresses of the brokers.
import mqtt from 'mqtt'

const [total, ...addresses] = process.argv.slice(2)
const servers = addresses.map(address => new URL(`mqtt://${address}`))
  .map(url => ({ host: url.hostname, port: Number(url.port) }))
const client = mqtt.connect({
  servers, clientId: 'devices', clean: false, protocolVersion: 4, resubscribe: false,
})
const next = new Map()
let received = 0

client.on('error', error => console.log('error', error.message))
client.once('connect', async () => {
  await client.subscribeAsync('devices/+/cmd', { qos: 2 })
  console.log('subscribed')
})
client.on('message', (topic, payload) => {
  const expected = next.get(topic) ?? 0
  if (Number(payload) !== expected) {
    console.log(`wrong: ${topic} has ${payload}, expected ${expected}`)
  }
  next.set(topic, Number(payload) + 1)
  received += 1
  if (received % 1000 === 0 || received === Number(total)) {
    console.log(`received ${received}.`)
  }
})
