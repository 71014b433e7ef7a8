// Follows docs/guides/history.md, and visits the page Streams. With SHOTS, it also takes the guide's
// pictures, history-topic.png and history-rewind.png. The tests build on each other.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Broker, freePort, until } from './broker.mjs'
import { call, flawsOf, launch, login, openPage, shoot } from './browser.mjs'

const rooms = ['attic', 'cellar', 'kitchen']
const markup = '<img src=x onerror=alert(1)>'
let broker, browser, page, tenantPort
let halfway // the second in which each room had sent 100 messages, since 1970

const button = (name, within = page) => within.getByRole('button', { name, exact: true })
const field = (label, within = page) => within.getByLabel(label, { exact: true })
const listed = () => page.locator('.came .mono').allInnerTexts()
const reading = (n) => JSON.stringify({ n, temp: Math.round(200 + 30 * Math.sin(n / 15)) / 10 })
const open = (address) => page.goto(broker.url + '#/' + address)
const localTime = (second) => new Date(second * 1000).toISOString().slice(0, 19).replace(/:00$/, '') // The browser has UTC.

async function publishReadings(client, first, last) {
  for (let n = first; n <= last; n++) {
    await Promise.all(rooms.map((room) => client.publishAsync(`home/${room}`, reading(n), { qos: 1 })))
    if (process.env.SHOTS) {
      await page.waitForTimeout(150) // so that the chart in the picture has a time axis
    }
  }
}

// inspect checks the page at both widths, and takes its pictures.
async function inspect(name) {
  for (const width of [390, 1360]) {
    await page.setViewportSize({ width, height: 800 })
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))))
    assert.deepEqual(await flawsOf(page, `${name} at ${width} px`), [])
  }
  await shoot(page, `history-${name}`)
  assert.deepEqual(page.troubles, [])
}

async function guidePicture(name) {
  if (process.env.SHOTS) {
    await page.setViewportSize({ width: 1240, height: name === 'topic' ? 800 : 600 })
    await page.waitForTimeout(500)
    await page.getByRole('main').screenshot({ path: join(process.env.SHOTS, `history-${name}.png`) })
    await page.setViewportSize({ width: 1360, height: 800 })
  }
}

async function submit(fields, action = 'Save') {
  const dialog = page.getByRole('dialog')
  for (const [label, value] of Object.entries(fields)) {
    await field(label, dialog).fill(value)
  }
  await button(action, dialog).click()
}

async function confirm(label, action = 'Delete') {
  await button(label).click()
  await button(action, page.getByRole('alertdialog')).click()
}

async function download(label) {
  const started = page.waitForEvent('download')
  await button(label).click()
  return (await readFile(await (await started).path(), 'utf8')).trimEnd().split(/\r?\n/)
}

// openTopicsAs logs in another operator, whose pages must ask for nothing that is forbidden.
async function openTopicsAs(name) {
  const other = await openPage(browser)
  other.on('response', (answer) => answer.status() === 403 && other.troubles.push(`forbidden: ${answer.url()}`))
  await other.goto(broker.url + '#/topics')
  await other.getByLabel('Name').fill(name)
  await other.getByLabel('Password').fill(broker.password)
  await button('Log in', other).click()
  return other
}

before(async () => {
  tenantPort = await freePort()
  broker = await Broker.start(
    `persistence true\npersistence_location FOLDER/\ndelayed_messages true\nlistener ${tenantPort} 127.0.0.1\ntenant_from user:@`,
  )
  broker.addOperator()
  browser = await launch()
  page = await openPage(browser, { bypassCSP: true, timezoneId: 'UTC', locale: 'en-GB' })
  page.on('dialog', () => page.troubles.push('a script has run'))
  await login(page, broker)
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('one button turns on a history, whose messages are charted after a restart', async () => {
  await open('topics?topic=home/kitchen')
  await button('Keep history of home/#').waitFor()
  await inspect('off')
  await button('Keep history of home/#').click()
  await page.getByText('0 from the history').waitFor()

  const sensor = await broker.connect('sensor', { reconnectPeriod: 0 })
  await publishReadings(sensor, 1, 100)
  await (await broker.connect('visitor')).endAsync()
  halfway = Math.floor(Date.now() / 1000)
  await until('a later second', () => Date.now() >= (halfway + 1) * 1000 + 100)
  await publishReadings(sensor, 101, 150)
  await sensor.endAsync()
  await page.goto('about:blank')
  await broker.halt()
  await broker.run()

  await page.context().clearCookies()
  await login(page, broker)
  await open('topics')
  await button('Open home').click()
  await page.getByRole('row', { name: /kitchen.*"n":150/ }).click()
  await page.getByText('150 from the history').waitFor()
  assert.deepEqual(
    await listed(),
    Array.from({ length: 150 }, (_, i) => reading(150 - i)),
  )
  await page.getByRole('figure', { name: 'Values of temp', exact: true }).waitFor() // n only counts.
  await guidePicture('topic')
  await button('n').click()
  await button('temp').click()
  const chart = page.getByRole('figure', { name: 'Values of n', exact: true })
  assert.match(await chart.innerText(), /n 150/)
  await chart.locator('.u-over').hover({ position: { x: 1, y: 20 } })
  await until('an early value in the chart', async () => Number(/n (\d+)/.exec(await chart.innerText())[1]) < 50)
  await page.getByText('Changes since the previous message').click()
  assert.match(await page.locator('.diff del').first().innerText(), /"n": 149/)
  await inspect('topic')
})

test('live messages join the stored ones without a gap or a repeat', async () => {
  const sensor = await broker.connect('sensor')
  await sensor.publishAsync(`home/${markup}`, markup, { qos: 1 })
  let sent = 150
  await open('clients')
  await open('topics?topic=home/attic')
  await until('live messages', async () => {
    await sensor.publishAsync('home/attic', reading(++sent), { qos: 1 })
    return parseInt(await page.getByText(/since this page was opened/).innerText()) >= 20
  })
  // The page's second read has all of them, so the last ones are both live and stored.
  await page.getByRole('button', { name: 'Live', exact: true }).click()
  await page.getByRole('button', { name: 'Paused', exact: true }).click()
  await page.getByText(`${sent} from the history`).waitFor()
  assert.deepEqual(
    await listed(),
    Array.from({ length: sent }, (_, i) => reading(sent - i)),
  )
})

test('rewind shows the tree as it was, beside the connects and disconnects', async () => {
  await open('topics?topic=home/kitchen')
  await button('Rewind').click()
  const row = (text) => page.getByRole('row', { name: text })
  await row(/kitchen.*"n":150/).waitFor()
  await row(markup).waitFor()
  await field('Time').fill(localTime(halfway))
  for (const room of rooms) {
    await row(new RegExp(`${room}.*"n":100,`)).waitFor()
  }
  assert.equal(await row(markup).count(), 0)
  await page.getByRole('listitem').filter({ hasText: 'visitor' }).first().waitFor()
  await field('Time').blur()
  await guidePicture('rewind')
  await inspect('rewind')

  const slider = page.getByRole('slider')
  await slider.press('End')
  await row(/kitchen.*"n":150/).waitFor()
  const latest = Number(await slider.inputValue())
  await slider.press('ArrowLeft')
  await until('the address', () => page.url().includes(encodeURIComponent(new Date((latest - 1) * 1000).toISOString())))
  await field('Time').fill('2020-01-01T03:12')
  await page.getByText('No messages up to this time').waitFor()
  await button('Back to live').click()
  await page.getByText('150 from the history').waitFor()
})

test('the page of a client lists what it has published', async () => {
  await (await broker.connect('door')).publishAsync('home/door', markup, { qos: 1 })
  await open('clients/client?id=door')
  await page.locator('.came').click()
  await page.locator('.payload').getByText(markup).waitFor()
  assert.deepEqual(await listed(), [`home/door ${markup}`])
  await inspect('client')
  await open('clients/client?id=visitor')
  await page.getByText('No recent message of this client was found').waitFor()
})

test('a stream is created, searched, exported in full and changed', async () => {
  await page.getByRole('link', { name: 'Streams', exact: true }).click()
  await button('New stream').click()
  await submit({ Name: 'plant', 'Topic filters': 'plant/#\n', 'Maximum size': '5' })
  await page
    .getByRole('dialog')
    .getByRole('alert')
    .getByText(/max_bytes/)
    .waitFor()
  await inspect('dialog')
  await submit({ 'Maximum size': '50M' })
  await page.getByRole('link', { name: 'plant' }).waitFor()

  const press = await broker.connect('press')
  const total = 12_000 // more than a page of the export
  for (let n = 0; n < total; n += 500) {
    await Promise.all(
      Array.from({ length: 500 }, (_, i) => press.publishAsync(`plant/${i % 2}`, `{"n":${n + i}}`, { qos: 1 })),
    )
  }
  await press.publishAsync('plant/note', '=1+1', { qos: 1 })
  await page.getByRole('row', { name: /plant.*12,001/ }).waitFor()
  await inspect('streams')

  await page.getByRole('link', { name: 'plant' }).click()
  await page.getByText('100 messages shown').waitFor()
  await button('Show more').click()
  await page.getByText('200 messages shown').waitFor()
  const lines = await download('Export JSON lines')
  assert.deepEqual(
    lines.slice(0, total).map((line) => JSON.parse(JSON.parse(line).payload).n),
    [...Array(total).keys()],
  )
  const rows = await download('Export CSV')
  assert.equal(rows.length, total + 2)
  assert.match(rows[0], /topic/)
  assert.match(rows.at(-1), /'=1\+1/)

  await field('Topic filter').fill('plant/1')
  await field('SQL').fill('SELECT nonsense(')
  await button('Search').click()
  await page
    .getByRole('alert')
    .getByText(/line 1/)
    .waitFor()
  await field('SQL').fill('SELECT payload.n * 2 AS twice FROM "plant/#" WHERE payload.n > 11994')
  await button('Search').click()
  await page.getByText('3 results shown').waitFor()
  await page.getByText('{"twice":23998}').waitFor()
  await inspect('stream')
  assert.equal((await download('Export CSV')).length, 4)
  await field('To').fill(localTime(halfway))
  await button('Search').click()
  await page.getByText('No matching messages').waitFor()

  await button('Change').click()
  await submit({ 'Maximum age': '2d' })
  await page.getByText('2d, 50M').waitFor()
})

test('a replay publishes a range again, and another one is cancelled', async () => {
  const listener = await broker.connect('listener')
  const came = []
  listener.on('message', (topic, payload) => came.push(`${topic} ${payload}`))
  await listener.subscribeAsync('again/#', { qos: 1 })
  await open('streams/stream?name=history-home&filter=home/cellar')
  await button('Replay').click()
  await submit({ Prefix: 'home/again' }, 'Start')
  await page
    .getByRole('dialog')
    .getByText(/lead back into the stream/)
    .waitFor()
  await inspect('replay-dialog')
  await field('Speed').selectOption('As fast as possible')
  await submit({ Prefix: 'again' }, 'Start')
  await page.getByRole('row', { name: /finished again\/home\/cellar 150 / }).waitFor()
  await until('the replayed messages', () => came.length >= 150)
  assert.deepEqual(
    came,
    Array.from({ length: 150 }, (_, i) => `again/home/cellar ${reading(i + 1)}`),
  )

  await call(page, 'streams/history-home/replay', { prefix: 'slowly', speed: 0.0001 }) // This would take over 15 minutes.
  await button('Cancel').waitFor()
  await inspect('replays')
  await button('Cancel').click()
  await page.getByRole('row', { name: /cancelled slowly/ }).waitFor()
})

test('a dry run tells how often a flow would have fired', async () => {
  await open('flows/flow')
  const statement = page.getByRole('textbox', { name: 'Statement' })
  await statement.fill('SELECT payload.n AS n FROM "home/kitchen" WHERE payload.n > 147')
  await button('Test with earlier messages').click()
  await page.getByText('This flow would have fired 3 times in the last week.').waitFor()
  await page.getByText('It has read 150 messages of the stream history-home').waitFor()
  await page.getByText('{"n":148}').waitFor()
  await inspect('dry-run')
  await field('Period').selectOption('a range of your choice')
  await field('To').fill(localTime(halfway + 1))
  await button('Test with earlier messages').click()
  await page.getByText('This flow would not have fired in this range.').waitFor()
  await statement.fill('SELECT * FROM "elsewhere/#"')
  await button('Test with earlier messages').click()
  await page
    .getByRole('alert')
    .getByText(/no stream has/)
    .waitFor()
  await field('Name').fill('hot')
  await field('Topic').fill('alarms')
  await button('Save').click() // Otherwise the page would ask before it is left.
  await page.getByRole('heading', { name: 'hot', exact: true }).waitFor()
})

test('a stream lists its readers', async () => {
  const reader = await broker.connect('archiver')
  await reader.subscribeAsync('$stream/plant/plant/note', { qos: 1 })
  await open('streams/stream?name=plant')
  await page.getByRole('row', { name: /archiver.*plant\/note.*0 messages/ }).waitFor()
  await reader.unsubscribeAsync('$stream/plant/plant/note')
})

test('a queue shows its length, its members and its dead letters', async () => {
  await open('streams?part=queues')
  await button('New queue').click()
  await inspect('queue-dialog')
  await submit({ Name: 'work', 'Topic filter': 'jobs/#' })
  await page.getByRole('link', { name: 'work' }).waitFor()
  const boss = await broker.connect('boss')
  for (const job of ['good', markup, 'fine']) {
    await boss.publishAsync('jobs/print', job, { qos: 1 })
  }
  await page.getByRole('row', { name: /work jobs\/# 3 .* ago 0 0/ }).waitFor()
  await inspect('queues')

  let refusing = true
  const done = []
  const customHandleAcks = (topic, payload, packet, acknowledge) => {
    const refused = refusing && String(payload) === markup
    if (!refused) {
      done.push(String(payload))
    }
    acknowledge(refused ? 0x80 : 0)
  }
  await (await broker.connect('worker', { customHandleAcks })).subscribeAsync('$queue/work', { qos: 1 })
  await page.getByRole('link', { name: 'work' }).click()
  await page.getByRole('link', { name: 'worker' }).waitFor()
  await page.getByRole('row', { name: markup }).waitFor()
  await inspect('queue')
  refusing = false
  await button('Retry').click()
  await page.getByRole('heading', { name: 'Dead letters' }).waitFor({ state: 'detached' })
  await until('the retried job', () => done.length === 3)
  assert.deepEqual(done, ['good', 'fine', markup])
  await confirm('Delete queue')
  await page.getByText('No queues').waitFor()
})

test('a delayed message is listed and cancelled', async () => {
  await open('streams?part=delayed')
  await page.getByText('No delayed messages').waitFor()
  const timer = await broker.connect('timer')
  await timer.publishAsync('$delayed/7200/light/hall', 'off', {
    qos: 1,
    properties: { userProperties: { 'delay-key': 'motion' } },
  })
  await timer.publishAsync('$delayed/3600/light/porch', markup, { qos: 1 })
  await page.getByText(/^2 messages/).waitFor()
  assert.deepEqual(await page.locator('td.mono').allInnerTexts(), [`light/porch\n${markup}`, 'light/hall\noff'])
  await inspect('delayed')
  await button('Cancel', page.getByRole('row', { name: 'light/porch' })).click()
  await button('Delete', page.getByRole('alertdialog')).click()
  await page.getByText(/^1 message,/).waitFor()
  assert.deepEqual(await page.locator('td.mono').allInnerTexts(), ['light/hall\noff'])
})

test('a deleted stream is gone', async () => {
  await open('streams/stream?name=plant')
  await confirm('Delete stream')
  await page.getByRole('link', { name: 'history-home' }).waitFor()
  await page.getByRole('link', { name: 'plant' }).waitFor({ state: 'detached' })
  assert.deepEqual(page.troubles, [])
})

test('a tenant learns why it has no history, and then sees only its own', async () => {
  await call(page, 'tenants', { name: 'acme' })
  await call(page, 'tenants/acme/users/dev', { password: 'secret' }, 'PUT')
  broker.command(['admin', 'user', 'add', 'ann', '--role', 'admin', '--tenant', 'acme'], broker.password + '\n')
  const ann = await openTopicsAs('ann')
  await button('Keep history of all topics', ann).click()
  await ann
    .getByRole('dialog')
    .getByText(/stream_bytes/)
    .waitFor()
  await button('Close', ann).click()

  await call(page, 'tenants/acme', { limits: 'limit per=tenant stream_bytes=1G' }, 'PATCH')
  await button('Keep history of all topics', ann).click()
  await button('Rewind', ann).waitFor()
  const device = await broker.connect('sensor', { port: tenantPort, username: 'dev@acme', password: 'secret' })
  await device.publishAsync('home/kitchen', 'of acme', { qos: 1 })
  for (const [address, text] of Object.entries({
    'topics?topic=home/kitchen': '1 from the history',
    'topics?topic=home/kitchen&at=2100-01-01T00:00:00Z': '1 topic with a stored message',
    'clients/client?id=sensor': 'of acme',
    streams: 'Oldest',
    'streams?part=queues': 'No queues',
    'streams?part=delayed': 'No delayed messages',
    'streams/stream?name=history': 'of acme',
  })) {
    await ann.goto(broker.url + '#/' + address)
    await ann.getByRole('main').getByText(text).first().waitFor()
    await ann.locator('[aria-busy]').first().waitFor({ state: 'detached' })
    assert.doesNotMatch(await ann.content(), /history-home|attic|\$tenant/, address)
  }
  assert.deepEqual(ann.troubles, [])
  await ann.context().close()

  await device.publishAsync('meter', '{"watts":230}', { qos: 1, retain: true })
  await open('topics')
  await page.reload()
  await button('The topics of tenants').waitFor()
  assert.equal(await page.getByRole('grid').getByText('$tenant').count(), 0)
  await button('The topics of tenants').click()
  await page.getByRole('grid').getByText('$tenant').waitFor()
  await open('clients/client?id=sensor&mount=$tenant/acme/')
  await page.getByRole('row', { name: '$tenant/acme/home/kitchen of acme' }).waitFor()
  await open('topics?topic=$tenant/acme/meter&range=1h')
  await page.getByRole('figure', { name: 'Values of watts' }).getByText('Average over').waitFor()
  await page.getByText('1 from the history').getByRole('link', { name: 'history' }).click()
  await page.getByRole('cell', { name: '{"watts":230}' }).waitFor()

  await open('tenants')
  await page.getByRole('link', { name: 'acme' }).click()
  await page.getByRole('main').getByRole('link', { name: 'Streams' }).click()
  await page.getByRole('link', { name: 'history', exact: true }).click()
  await page.getByRole('cell', { name: 'of acme' }).waitFor()
})

test('a viewer sees the streams, but not their messages', async () => {
  broker.addOperator('vic', 'viewer')
  const vic = await openTopicsAs('vic')
  await button('Keep history of all topics', vic).click()
  await vic
    .getByRole('dialog')
    .getByText(/flows:write/)
    .waitFor()
  await button('Close', vic).click()
  for (const address of [
    'topics?topic=home/kitchen',
    'topics?at=2100-01-01T00:00:00Z',
    'streams/stream?name=history-home',
  ]) {
    await vic.goto(broker.url + '#/' + address)
    await vic
      .getByText(/requires the operator role/)
      .first()
      .waitFor()
  }
  await vic.getByText('Oldest message').waitFor()
  assert.deepEqual(vic.troubles, [])
  await vic.context().close()
})

test('without persistence, the button says what is missing', async (t) => {
  const volatile = await Broker.start('')
  t.after(() => volatile.stop())
  volatile.addOperator()
  const other = await openPage(browser)
  await login(other, volatile)
  await other.goto(volatile.url + '#/topics')
  await button('Keep history of all topics', other).click()
  await other
    .getByRole('dialog')
    .getByText(/persistence/)
    .waitFor()
  assert.deepEqual(other.troubles, [])
  await other.context().close()
})

test('last values are found behind many messages and many topics', async () => {
  await call(page, 'streams/fleet', { filters: ['fleet/#'], keep: 100, max_topics: 5000 }, 'PUT')
  const [quiet, busy] = [await broker.connect('truck-quiet'), await broker.connect('truck-busy')]
  await quiet.publishAsync('fleet/state', 'parked', { qos: 1 })
  for (let i = 0; i < 2100; i++) {
    await busy.publishAsync(i < 30 ? 'fleet/state' : `fleet/parcels/${i}`, 'loaded', { qos: i % 100 === 99 ? 1 : 0 })
  }
  const scanner = await broker.connect('scanner')
  await scanner.publishAsync('fleet/battery', 'low', { qos: 1 })
  for (let i = 0; i < 60; i++) {
    await scanner.publishAsync('fleet/scan', String(i), { qos: 1 })
  }
  for (let i = 0; i < 30; i++) {
    await busy.publishAsync('fleet/battery', 'full', { qos: 1 })
  }
  await open('clients?q=truck')
  await page.reload()
  await page.getByRole('row', { name: /truck-quiet.*state parked/ }).waitFor()
  await open('clients/client?id=scanner')
  await page.getByRole('row', { name: 'fleet/battery low' }).waitFor()
  assert.deepEqual(page.troubles, [])
})
