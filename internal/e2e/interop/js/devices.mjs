// Plays devices with MQTT.js: node devices.mjs URL NAME...
//
// Each device has a will, subscribes to its commands and reports a temperature. The script prints
// "ready", and ends when each device has got a command. It throws if the broker denies anything.
import { once } from 'node:events'
import mqtt from 'mqtt'

const [url, ...names] = process.argv.slice(2)

async function start(name) {
  const device = await mqtt.connectAsync(url, {
    protocolVersion: 5, reconnectPeriod: 0, clientId: name, username: name, password: 'unchecked',
    will: { topic: `home/${name}/status`, payload: 'offline', qos: 1, retain: true },
  }, false)
  const command = once(device, 'message')
  await device.subscribeAsync(`home/${name}/set`, { qos: 1 })
  await device.publishAsync(`home/${name}/temperature`, '21', { qos: 1 })
  return { device, command }
}

const all = await Promise.all(names.map(start))
console.log('ready')
for (const { device, command } of all) {
  await command
  await device.endAsync()
}
