// Fills a broker with the devices of a home, so that its pages have something to show.

const rooms = ['kitchen', 'living-room', 'bath', 'garage', 'garden', 'office']

// noise returns the next number of a fixed sequence that is spread evenly between 0 and 1, so the
// devices report the same values in every run.
let draws = 0
const noise = () => (++draws * 0.618034) % 1

const values = {
  temp: (i) => ({ temperature: Number((19 + i / 2 + noise()).toFixed(1)), humidity: 40 + Math.round(9 * noise()) }),
  light: () => ({ on: noise() > 0.5, brightness: Math.round(254 * noise()) }),
  plug: () => ({ power: Number((100 * noise()).toFixed(1)) }),
  meter: () => ({ kWh: Number((1000 + (Date.now() % 1e8) / 1e5).toFixed(3)) }),
}

// furnish connects the devices, and returns a function that stops them.
export async function furnish(broker) {
  const devices = []
  for (const [i, room] of rooms.entries()) {
    for (const kind of Object.keys(values)) {
      const client = await broker.connect(`${room}-${kind}-${i}`, { username: kind === 'meter' ? 'energy' : undefined })
      devices.push({ client, i, kind, topic: `home/${room}/${kind}` })
    }
  }
  const hub = await broker.connect('home-assistant')
  await hub.subscribeAsync('home/#', { qos: 1 })
  for (const name of ['worker-1', 'worker-2']) {
    await (await broker.connect(name)).subscribeAsync('$share/billing/home/+/meter', { qos: 1 })
  }
  const tablet = await broker.connect('old-tablet')
  await tablet.subscribeAsync('home/#', { qos: 1 })
  tablet.stream.destroy()
  tablet.end(true)
  for (const name of ['car', 'vacuum-cleaner']) {
    await (await broker.connect(name)).endAsync()
  }
  const curious = await broker.connect('curious')
  await curious.publishAsync('secret/plans', 'x', { qos: 1 }).catch(() => undefined)
  let round = 0
  const timer = setInterval(() => {
    round++
    for (const { client, i, kind, topic } of devices) {
      const burst = kind === 'meter' ? 8 + Math.round(4 * Math.sin(round / 50) + 2 * Math.sin(round / 13)) : 1
      for (let n = 0; n < burst; n++) {
        client.publish(topic, JSON.stringify(values[kind](i)), { qos: n % 2, retain: kind !== 'plug' })
      }
    }
  }, 250)
  return () => clearInterval(timer)
}
