// The charts of Overview and Topics, at the rates of a home. The tests build on each other.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { call, flawsOf, launch, login, openPage, shoot } from './browser.mjs'
import { periods, writePastWeek } from './pastweek.mjs'

const rooms = ['attic', 'cellar', 'kitchen']
let broker, browser, page, sensor
let stopped, started // the seconds since 1970 between which the broker was down
let sent = 0

const button = (name, within = page) => within.getByRole('button', { name, exact: true })
const chart = (name, within = page) => within.getByRole('figure', { name, exact: true })
const open = (address, on = page) => on.goto(broker.url + '#/' + address)
const parameters = (of = page) => new URLSearchParams(of.url().split('?')[1])

/** @param {import('playwright-core').Locator} target @param {RegExp} pattern */
const shows = (target, pattern) => until(`${pattern} in ${target}`, async () => pattern.exec(await target.innerText()))

/**
 * pointAt moves the pointer to a time on a chart of the last so many seconds.
 * @param {import('playwright-core').Locator} figure @param {number} time @param {number} seconds
 */
async function pointAt(figure, time, seconds) {
  const plot = figure.locator('.u-over')
  const { width } = await plot.boundingBox()
  await plot.hover({ position: { x: width * (1 - (Date.now() / 1000 - time) / seconds), y: 30 } })
}

/** @param {string} name */
async function inspect(name) {
  await page.mouse.move(0, 0)
  for (const [width, colorScheme] of [
    [390, 'dark'],
    [1360, 'light'],
  ]) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize({ width, height: 800 })
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))))
    assert.deepEqual(await flawsOf(page, `${name} at ${width} px`), [])
  }
  await shoot(page, `charts-${name}`)
  assert.deepEqual(page.troubles, [])
}

/** @param {number} count */
async function publishReadings(count) {
  for (const last = sent + count; sent < last; sent++) {
    for (const [i, room] of rooms.entries()) {
      const temperature = Math.round(10 * (18 + 2 * i + Math.sin(sent / 3))) / 10
      const reading = { id: 7, ts: Date.now(), seq: sent, temperature, pressure: 1013 + (sent % 4) }
      await sensor.publishAsync(`home/${room}/climate`, JSON.stringify(reading), { qos: 1 })
    }
  }
}

/** @param {string} name @param {object} options */
async function loginAs(name, options = {}) {
  const other = await openPage(browser, options)
  other.on('response', (answer) => answer.status() === 403 && other.troubles.push(`forbidden: ${answer.url()}`))
  await login(other, { ...broker, name })
  return other
}

before(async () => {
  broker = await Broker.start('persistence true\npersistence_location FOLDER/\nmax_queued_messages 2')
  broker.addOperator()
  await broker.halt()
  started = Math.floor(Date.now() / 1000) - 300
  stopped = started - 120
  await writePastWeek(join(broker.folder, 'mosquitto.db.unio', 'history'), [stopped, started])
  await broker.run()
  sensor = await broker.connect('sensor', { properties: {} })
  browser = await launch()
  page = await openPage(browser, { bypassCSP: true, timezoneId: 'UTC', locale: 'en-GB' })
  await login(page, broker)
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('the rate of a home is a steady line, with a gap and a mark where the broker was down', async () => {
  const rate = chart('Message rate')
  await shows(rate, /last \d+ (s|min)[^]*Average over [125] min/)
  const truth = periods.reduce((sum, period) => sum + 60 / period, 0)
  for (const time of [stopped - 200, stopped - 15, started + 45, started + 200]) {
    await pointAt(rate, time, 900)
    const [, shown] = await shows(rate, /messages\/min ([\d.]+)[^]*\d\d:\d\d:\d\d/)
    assert.ok(Math.abs(shown / truth - 1) < 0.2, `${shown} messages in a minute, and not ${truth}`)
  }
  await pointAt(rate, stopped + 60, 900)
  await shows(rate, /messages\/min –/)
  await pointAt(rate, started, 900)
  await shows(rate, /The broker started/)
  await page.getByText('Marks: 2 starts').waitFor()
  await inspect('overview')
})

test('a single message has a latency', async () => {
  const hub = await broker.connect('hub', { properties: {} })
  await hub.subscribeAsync('home/#')
  const measured = async () => {
    const { items } = await page.evaluate(async () => (await fetch('api/v1/stats')).json())
    return items.find((s) => s.name === 'unio_delivery_seconds').values[0].value
  }
  for (let count = 1; count <= 3; count++) {
    await sensor.publishAsync('home/bell', 'ring', { qos: 1 })
    await until('the measurement', async () => (await measured()) === count)
  }
  await shows(chart('Latency'), /delivery, p99 [\d.]+ ms/)
  await shows(page.locator('.tile', { hasText: 'Latency' }), /[\d.]+ ms/)
})

test('the range and the zoom are in the address, and the keyboard reaches both', async () => {
  const rate = chart('Message rate')
  await button('7 d').press('Enter')
  await shows(rate, /Average over 15 min/)
  assert.equal(parameters().get('range'), '7d')
  await inspect('week')

  const { x, y, width } = await rate.locator('.u-over').boundingBox()
  await page.mouse.move(x + width / 7, y + 20)
  await page.mouse.down()
  await page.mouse.move(x + (2 * width) / 7, y + 20, { steps: 3 })
  await page.mouse.up()
  await shows(rate, /Average over 5 min/)
  const hoursAgo = (name) => Math.round((Date.now() - Date.parse(parameters().get(name))) / 3_600_000)
  assert.deepEqual([hoursAgo('from'), hoursAgo('to')], [6 * 24, 5 * 24])
  await page.reload()
  await shows(rate, /messages\/min \d[^]*Average over 5 min/)
  await inspect('zoomed')
  await button('Reset zoom').click()
  await shows(rate, /Average over 15 min/)
  assert.equal(parameters().toString(), 'range=7d')

  await button('Zoom').press('Enter')
  await page.getByLabel('From', { exact: true }).fill('2100-01-01T00:00')
  await page.getByRole('alert').getByText('“From” must be').waitFor()
  await button('15 min').press('Enter')
  await button('Reset zoom').waitFor({ state: 'detached' })
})

test('a finger zooms, under the Content-Security-Policy', async () => {
  const phone = await loginAs(broker.name, { viewport: { width: 390, height: 800 }, hasTouch: true, isMobile: true })
  await shows(chart('Message rate', phone), /messages\/min \d/)
  const account = phone.locator('.pill.who')
  assert.ok(await account.evaluate((e) => e.scrollWidth <= e.clientWidth && e.getBoundingClientRect().right <= 390))
  const { x, y } = await chart('Message rate', phone).locator('.u-over').boundingBox()
  const screen = await phone.context().newCDPSession(phone)
  for (const [type, offset] of [['touchStart', 40], ['touchMove', 90], ['touchMove', 140], ['touchEnd']]) {
    await screen.send('Input.dispatchTouchEvent', { type, touchPoints: offset ? [{ x: x + offset, y: y + 30 }] : [] })
    await phone.waitForTimeout(200) // A faster drag is a fling, after which Chromium ignores the next tap.
  }
  await button('Reset zoom', phone).tap()
  await until('the way back', () => !parameters(phone).has('from'))
  assert.deepEqual(phone.troubles, [])
  await phone.context().close()
})

test('drops are charted by cause', async () => {
  assert.equal(await chart('Dropped messages by cause').count(), 0)
  const tablet = await broker.connect('tablet')
  await tablet.subscribeAsync('news', { qos: 1 })
  await tablet.endAsync()
  const display = await broker.connect('display', { properties: { maximumPacketSize: 100 } })
  await display.subscribeAsync('news')
  for (let i = 0; i < 6; i++) {
    await sensor.publishAsync('news', 'x'.repeat(i < 2 ? 200 : 1), { qos: 1 })
  }
  await shows(chart('Dropped messages by cause'), /queue full 4\s+too large for the client 2\s+in this range/)
  await chart('Latency').scrollIntoViewIfNeeded()
  await inspect('drops')
})

test('without a history a topic opens on its live measurement, and offers to keep it', async () => {
  await open('topics?topic=home/kitchen/climate')
  await until('live values', async () => {
    await publishReadings(1)
    return (await page.locator('.came').count()) > 3
  })
  await chart('Values of temperature').waitFor()
  assert.equal(await button('Pin to Overview').count(), 0)
  await inspect('live')
  await button('Keep history').click()
  await button('Pin to Overview').waitFor()
})

test('a chart has several fields, or the topics of a filter, in buckets of the broker', async () => {
  await call(page, 'streams/climate', { filters: ['home/+/climate'], keep: 1000 }, 'PUT')
  await publishReadings(20)
  await button('pressure').click()
  const weekAhead = page.waitForResponse(/buckets.*from=-604800s/)
  await button('24 h').click()
  await (await weekAhead).finished()
  await page.route('**/buckets?*', () => {}) // The week must be drawn without a further answer.
  await button('7 d').click()
  await shows(chart('Values of temperature, pressure'), /pressure 101[\d.]+ right axis[^]*Average over 1 h, shaded/)
  await page.unroute('**/buckets?*')
  assert.equal(parameters().get('fields'), 'temperature,pressure')
  await inspect('fields')

  await open('topics?topic=home/%2B/climate&range=15m')
  await page.reload()
  await shows(chart('Values of temperature'), /attic 1\d[^]*cellar [12]\d[^]*kitchen 2\d[^]*Average over 5 s/)
  await inspect('filter')
})

test('a pinned chart is there for all operators, also after a crash, which is marked', async () => {
  await button('Pin to Overview').click()
  await button('Unpin from Overview').waitFor()
  await page.goto('about:blank')
  await broker.halt('SIGKILL')
  await broker.run()
  await page.context().clearCookies()
  await login(page, broker)
  await publishReadings(3)
  const pinned = 'Values of temperature in home/+/climate'
  await shows(chart(pinned), /kitchen 2\d/)
  await page.getByText(/Marks: 3 starts and \d+ problem/).click({ timeout: 90_000 })
  await shows(page.locator('.mark-list'), /Crash: the broker crashed/)
  await inspect('pinned')

  broker.addOperator('olga', 'operator')
  const olga = await loginAs('olga')
  await shows(chart(pinned, olga), /kitchen 2\d/)
  broker.addOperator('vic', 'viewer')
  const vic = await loginAs('vic')
  await vic.getByText('Viewing values requires the operator role').waitFor()
  assert.doesNotMatch(await vic.getByRole('main').innerText(), /temperature/)
  for (const other of [olga, vic]) {
    assert.equal(await other.getByRole('button', { name: 'Unpin' }).count(), 0)
    assert.deepEqual(other.troubles, [])
    await other.context().close()
  }
})

test('each range has the exact drops from before the crash', async () => {
  for (const [range, bucket] of [
    ['1 h', '10 s'],
    ['24 h', '2 min'],
    ['7 d', '15 min'],
    ['30 d', '1 h'],
    ['15 min', 'second'],
  ]) {
    await button(range).click()
    const totals = `queue full 4\\s+too large for the client 2\\s+in this range[^]*Messages in each ${bucket}`
    await shows(chart('Dropped messages by cause'), new RegExp(totals))
  }
})

test('a pin is removed, and the audit log says by whom', async () => {
  await call(page, 'pins', { filter: 'garden/soil', fields: ['.'] })
  await page.reload()
  await page.getByText('No history has these values').waitFor()
  await button('Unpin home/+/climate temperature').click()
  await button('Unpin garden/soil').click()
  await page.locator('.pinned').waitFor({ state: 'detached' })
  assert.match(broker.output, /Operator walker .*unpin-chart .*filter="home\/\+\/climate": done/)
})

test("the drops of a client are marked on Overview, but not on a topic's chart", async () => {
  await sensor.publishAsync('news', 'x', { qos: 1 })
  await until('the problem', async () => {
    const { items } = await call(page, 'problems/history', undefined, 'GET')
    return items.some((problem) => problem.kind === 'dropped')
  })
  await page.reload()
  await page.locator('.mark-list summary').click()
  await shows(page.locator('.mark-list'), /Dropped messages/)
  await open('topics?topic=home/kitchen/climate&range=1h')
  await page.locator('.numbers .mark-list summary').click()
  await shows(page.locator('.mark-list'), /Crash: the broker crashed/)
  assert.doesNotMatch(await page.locator('.mark-list').innerText(), /Dropped/)
})

test('a branch opens, a switch has a chart, and a topic without one says why', async () => {
  await call(page, 'streams/shed', { filters: ['shed/#'], keep: 10 }, 'PUT')
  const payloads = [
    ['lamp', 'OFF'],
    ['lamp', 'ON'],
    ['quoted', '{"temp":"21.5"}'],
    ['huge', '1e308'],
    ['large', '1e200'],
  ]
  for (const [name, payload] of payloads) {
    await sensor.publishAsync(`shed/${name}`, payload, { qos: 1 })
  }
  await open('topics')
  await page.reload()
  const choose = (name) => page.getByRole('grid').getByText(name, { exact: true }).click()
  await choose('shed')
  await button('Watch shed/#').waitFor()
  await inspect('branch')
  await choose('lamp')
  await shows(chart('Values of the payload'), /value 1\s/)
  await inspect('switch')
  await choose('quoted')
  await shows(chart('Values of temp'), /21\.5/)
  await choose('huge')
  await page.getByText('Numbers beyond ±1e290 are not charted').waitFor()
  await choose('large')
  await shows(chart('Values of the payload'), /value 1e\+200/)
})

test('a range with too many lines says what to do, and has no chart', async () => {
  for (let i = 0; i < 40; i++) {
    await sensor.publishAsync(`shed/pots/${i}`, String(i), { qos: 1 })
  }
  await open('topics?topic=shed/pots/%2B')
  await chart('Values of the payload').waitFor()
  await button('15 min').click()
  await page.getByRole('alert').getByText('Choose a narrower filter or fewer fields.').waitFor()
  assert.equal(await chart('Values of the payload').count(), 0)
  await button('Latest').click()
  await chart('Values of the payload').waitFor()
})

test('after a burst, the heading has the same rate in each range', async () => {
  await Promise.all(Array.from({ length: 900 }, () => sensor.publishAsync('burst', '', { qos: 1 })))
  await open('')
  const seconds = { s: 1, min: 60, h: 3600 }
  for (const [range, note] of [
    ['24 h', /Average over (2|10) min/],
    ['7 d', /Average over 15 min/],
    ['30 d', /Average over 1 h/],
  ]) {
    await button(range).click()
    await shows(chart('Message rate'), note)
    await until(`the present rate in ${range}`, async () => {
      const text = await page.locator('body').innerText()
      const [, top, topUnit] = /([\d.]+)\/(s|min|h) in/.exec(text) ?? []
      const [, unit, heading, thousands] =
        /in, messages\/(s|min|h) ([\d.]+)(k?)/.exec(text.replaceAll(/(?<=\d),/g, '')) ?? []
      const perSecond = (heading * (thousands ? 1000 : 1)) / seconds[unit]
      return Math.abs(perSecond / (top / seconds[topUnit]) - 1) < 0.1
    })
  }
})
