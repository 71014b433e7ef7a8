// Takes the pictures of README.md and docs/console.md: console-*.png in the folder SHOTS. Overview shows a day
// of a home, and the others a minute. `make pictures` runs it after the walks, which take those of the guides.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Broker } from './broker.mjs'
import { call, launch, login, openPage } from './browser.mjs'
import { livePastDay, timezoneId } from './pastday.mjs'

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

/** @param {import('playwright-core').Page} page @param {string} name */
async function snap(page, name) {
  await page.mouse.move(0, 0)
  await page.waitForTimeout(1500)
  await page.screenshot({ path: join(process.env.SHOTS, `console-${name}.png`) })
}

/** @param {Broker} broker @param {import('playwright-core').Page} page */
async function takePictures(broker, page) {
  /** @param {string} name @param {string} address @param {() => Promise<void>} prepare */
  async function take(name, address, prepare) {
    await page.goto(broker.url + '#/' + address)
    await prepare()
    await snap(page, name)
  }
  /** @param {string} name */
  const button = (name) => page.getByRole('button', { name, exact: true })

  const began = Date.now()
  await page.waitForTimeout(1000 * seconds)
  /** @param {number} second */
  const timeOf = (second) => new Date(began + 1000 * second).toISOString().replace(/\.\d+/, '')
  const zoom = `from=${timeOf(4)}&to=${timeOf(seconds)}`
  await take('clients', 'clients', () => page.getByText('garage-sensor').first().waitFor())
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
}

/** @param {Broker} broker @param {import('playwright-core').Page} page */
async function showMinute(broker, page) {
  await call(page, 'streams/history', { filters: ['#'], keep: 1000 }, 'PUT')
  const stopHome = await startHome(broker)
  await takePictures(broker, page).finally(stopHome)
}

/** @param {Broker} broker @param {import('playwright-core').Page} page */
async function showDay(broker, page) {
  await call(page, 'streams/history', { filters: ['home/#', 'energy/#'], keep: 1000 }, 'PUT')
  await call(page, 'pins', { filter: 'home/+', fields: ['temperature'] })
  await call(page, 'pins', { filter: 'energy/meter', fields: ['watts'] })
  await page.goto('about:blank')
  await page.context().clearCookies()
  const stopHome = await livePastDay(broker)
  try {
    await page.waitForTimeout(1000 * seconds) // The present rate is that of the last minute.
    await login(page, broker)
    await page.getByRole('button', { name: '24 h' }).click()
    await page
      .getByRole('figure', { name: /Values of watts/ })
      .getByText('Average over 5 min')
      .waitFor()
    await snap(page, 'overview')
    await page.getByText('Healthy').waitFor()
  } finally {
    stopHome()
  }
}

assert.ok(process.env.SHOTS, 'SHOTS must name a folder for the pictures')
for (const [show, zone] of [
  [showDay, timezoneId],
  [showMinute, 'UTC'],
]) {
  const broker = await Broker.start('persistence true\npersistence_location FOLDER/')
  const browser = await launch()
  try {
    broker.name = 'ann'
    broker.addOperator()
    const page = await openPage(browser, { viewport: { width: 1280, height: 760 }, timezoneId: zone, locale: 'en-GB' })
    await login(page, broker)
    await show(broker, page)
    assert.deepEqual(page.troubles, [])
  } finally {
    await browser.close()
    await broker.stop()
  }
}
