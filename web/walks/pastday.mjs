// Gives a broker the last day of a home, which no picture could wait for.
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { writePastWeek } from './pastweek.mjs'

const day = 86_400 // seconds
const step = 600 // seconds between two readings
const hubs = ['home-assistant', 'node-red'] // Each gets all messages.
const cleanSession = { properties: {}, reconnectPeriod: 0 }

// In this time zone it is now the last hour of the day, so the charts always begin at night.
const hoursAhead = ((23 - new Date().getUTCHours() + 12) % 24) - 12
export const timezoneId = `Etc/GMT${hoursAhead > 0 ? '-' : '+'}${Math.abs(hoursAhead)}`

/**
 * peak is 1 at an hour of the day, and fades within about so many hours before and after it.
 * @param {number} second since 1970 @param {number} hour @param {number} width
 */
function peak(second, hour, width) {
  const distance = ((second / 3600 + hoursAhead - hour + 12) % 24) - 12
  return Math.exp(-((distance / width) ** 2))
}

/** @type {Record<string, (second: number) => number>} */
const temperatures = {
  attic: (t) => 14 + 7 * peak(t, 15, 4.5),
  bath: (t) => 20.5 + 3.5 * peak(t, 7.3, 1.2) + 2.5 * peak(t, 21.5, 1.2),
  garden: (t) => 7 + 10 * peak(t, 14, 5) + 0.3 * Math.sin(t / 1500),
  kitchen: (t) => 18.5 + 2 * peak(t, 13, 5) + 2.5 * peak(t, 18.7, 1.3),
}

/** @param {number} t is a second since 1970. */
function wattsAt(t) {
  const fridge = t % 4800 < 1800 ? 90 : 0
  const meals = 1500 * peak(t, 7, 0.4) + 1100 * peak(t, 12.5, 0.5) + 2100 * peak(t, 18.5, 0.6)
  return Math.round(140 + fridge + meals + 380 * peak(t, 20.5, 2))
}

/**
 * rateAt returns the messages per second. Most are those of motion sensors, which have no history.
 * @param {number} t is a second since 1970.
 */
const rateAt = (t) => (30 + 50 * peak(t, 7.3, 1.1) + 22 * peak(t, 12.7, 1.5) + 60 * peak(t, 19.5, 2.3)) / 60

/**
 * report connects the sensors, and lets each publish its reading of a second since 1970.
 * @param {import('./broker.mjs').Broker} broker @param {number} second
 */
function report(broker, second) {
  const readings = Object.entries(temperatures).map(([room, temperatureAt]) => ({
    id: `${room}-sensor`,
    topic: `home/${room}`,
    value: { temperature: Number(temperatureAt(second).toFixed(1)) },
  }))
  return Promise.all(
    [...readings, { id: 'power-meter', topic: 'energy/meter', value: { watts: wattsAt(second) } }].map(
      async ({ id, topic, value }) => {
        const sensor = await broker.connect(id, cleanSession)
        await sensor.publishAsync(topic, JSON.stringify(value), { qos: 1 })
        return sensor
      },
    ),
  )
}

/**
 * livePastDay fills the streams and the metrics of a running broker, and leaves the home running. It
 * returns a function that stops the home. The broker corrects its dates when its clock jumps, so each
 * reading takes a run of its own with a clock that is behind.
 * @param {import('./broker.mjs').Broker} broker @returns {Promise<() => void>}
 */
export async function livePastDay(broker) {
  const now = () => Math.floor(Date.now() / 1000)
  const store = join(broker.folder, 'mosquitto.db.unio')
  const clock = join(broker.folder, 'clock')
  await broker.halt()
  for (let second = now() - day - step; second < now() - step / 2; second += step) {
    await writeFile(clock, `${second - now()}s`)
    await broker.run(undefined, { UNIO_TEST_CLOCK: clock })
    await Promise.all((await report(broker, second)).map((sensor) => sensor.endAsync()))
    await broker.halt()
    await rm(join(store, 'events.journal')) // Otherwise the sensors would count as flapping.
  }
  const lastStart = now() - 3 * day
  await writePastWeek(join(store, 'history'), [lastStart, lastStart], (end) => [
    8,
    rateAt(end),
    hubs.length * rateAt(end),
  ])
  await broker.run()
  await report(broker, now())
  for (const hub of hubs) {
    await (await broker.connect(hub)).subscribeAsync('#', { qos: 1 })
  }
  const gateway = await broker.connect('zigbee2mqtt', cleanSession)
  const timer = setInterval(() => gateway.publish('zigbee/hall', '{"occupancy":true}'), 1000 / rateAt(now()))
  return () => clearInterval(timer)
}
