// Runs a small home for a minute, and takes the pictures of README.md and docs/console.md: console-*.png in
// the folder SHOTS. `make pictures` runs it after the walks, which take those of the guides.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Broker } from './broker.mjs'
import { call, launch, login, openPage } from './browser.mjs'

const rooms = ['attic', 'bath', 'garage', 'kitchen', 'office']
const seconds = 60
const failure = 35 // This is the second in which the sensor of the garage loses its connection.

/** @param {number} room @param {number} second */
const readingOf = (room, second) => ({
  temperature: Math.round(10 * (16 + 1.5 * room + Math.sin(second / 9 + 2 * room))) / 10,
  humidity: Math.round(48 + 2 * room + 4 * Math.cos(second / 14 + room)),
})

/**
 * startHome lets the sensors report each second, and returns a function that stops them.
 * @param {Broker} broker @returns {Promise<() => void>}
 */
async function startHome(broker) {
  const hub = await broker.connect('home-assistant')
  await hub.subscribeAsync('home/#', { qos: 1 })
  const cleanSession = { properties: {}, reconnectPeriod: 0 }
  const sensors = await Promise.all(rooms.map((room) => broker.connect(`${room}-sensor`, cleanSession)))
  const meter = await broker.connect('power-meter', cleanSession)
  let second = 0
  const timer = setInterval(() => {
    second++
    for (const [i, sensor] of sensors.entries()) {
      if (rooms[i] === 'garage' && second >= failure) {
        sensor.stream.destroy()
      } else {
        sensor.publish(`home/${rooms[i]}`, JSON.stringify(readingOf(i, second)), { qos: 1 })
      }
    }
    const watts = Math.round(420 + 150 * Math.sin(second / 5) + (second % 30 > 18 ? 900 : 0))
    meter.publish('energy/meter', JSON.stringify({ watts }), { qos: 1 })
  }, 1000)
  return () => clearInterval(timer)
}

/** @param {Broker} broker @param {import('playwright-core').Page} page */
async function takePictures(broker, page) {
  /** @param {string} name @param {string} address @param {() => Promise<void>} prepare */
  async function take(name, address, prepare) {
    await page.goto(broker.url + '#/' + address)
    await prepare()
    await page.mouse.move(0, 0)
    await page.waitForTimeout(1500)
    await page.screenshot({ path: join(process.env.SHOTS, `console-${name}.png`) })
  }
  /** @param {string} name */
  const button = (name) => page.getByRole('button', { name, exact: true })

  const began = Date.now()
  await page.waitForTimeout(1000 * seconds)
  /** @param {number} second */
  const timeOf = (second) => new Date(began + 1000 * second).toISOString().replace(/\.\d+/, '')
  const zoom = `from=${timeOf(4)}&to=${timeOf(seconds)}`
  await take('clients', 'clients', () => page.getByText('garage-sensor').first().waitFor())
  for (const topic of ['home/%2B', 'energy/meter']) {
    await page.goto(`${broker.url}#/topics?topic=${topic}&${zoom}`)
    await button('Pin to Overview').click()
    await button('Unpin from Overview').waitFor()
  }
  await page.reload() // This closes the notices about the pins.
  await take('overview', `?${zoom}`, () => page.getByRole('figure', { name: /Values of watts/ }).waitFor())
  await take('topics', `topics?topic=home/kitchen&fields=temperature,humidity&${zoom}`, () =>
    page.getByRole('figure', { name: 'Values of temperature, humidity' }).waitFor(),
  )
  await take('rewind', 'topics?topic=home/garage', async () => {
    await button('Rewind').click()
    const time = page.getByLabel('Time', { exact: true })
    await time.fill(timeOf(failure).replace(/(:00)?Z$/, ''))
    await time.blur()
    await page.getByRole('row', { name: /garage.*temperature/ }).waitFor()
  })
  assert.deepEqual(page.troubles, [])
}

assert.ok(process.env.SHOTS, 'SHOTS must name a folder for the pictures')
const broker = await Broker.start('persistence true\npersistence_location FOLDER/')
const browser = await launch()
let stopHome = () => {}
try {
  broker.name = 'ann'
  broker.addOperator()
  const page = await openPage(browser, { viewport: { width: 1280, height: 760 }, timezoneId: 'UTC', locale: 'en-GB' })
  await login(page, broker)
  await call(page, 'streams/history', { filters: ['#'], keep: 1000 }, 'PUT')
  stopHome = await startHome(broker)
  await takePictures(broker, page)
} finally {
  stopHome()
  await browser.close()
  await broker.stop()
}
