import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { after, before, test } from 'node:test'
import { Broker, program, until } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'

const crowd = 10_000
let broker, browser, load

before(async () => {
  broker = await Broker.start('max_connections -1')
  broker.addOperator()
  const [host, port] = ['127.0.0.1', broker.port]
  load = spawn(program, [
    'bench',
    'idle',
    '--connections',
    String(crowd),
    '--broker',
    `${host}:${port}`,
    '--for',
    '10m',
    '--quiet',
    '--bind',
    '127.0.0.1-127.0.0.4',
  ])
  browser = await launch()
})
after(async () => {
  load.kill()
  await browser.close()
  await broker.stop()
})

test('one of 10,000 clients is found, its end is explained, and it is disconnected', async () => {
  const sensor = await broker.connect('cellar-sensor-7', { keepalive: 60 })
  const lost = await broker.connect('attic-sensor-3')
  lost.stream.destroy()
  lost.end(true)
  const page = await openPage(browser)
  await login(page, broker)
  await page.getByRole('link', { name: 'Clients' }).first().click()
  await until(
    'all connections',
    async () => {
      const text = await page.getByRole('button', { name: /^All/ }).innerText()
      return /10k/.test(text)
    },
    120_000,
  )

  await page.keyboard.press('/')
  await page.keyboard.type('attic')
  const row = page.getByRole('row', { name: /attic-sensor-3/ })
  await row.getByText('closed').waitFor()
  await row.click()
  await page.getByText('the client closed the connection without DISCONNECT').first().waitFor()
  await page.goBack()

  await page.getByLabel('Search clients').fill('cellar')
  await page.getByRole('row', { name: /cellar-sensor-7/ }).waitFor()
  await page.getByRole('grid').focus()
  await page.keyboard.press('ArrowDown')
  const told = new Promise((done) => sensor.once('disconnect', done))
  await page.keyboard.press('x')
  await page.getByRole('alertdialog').getByText('administrative action').waitFor()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Disconnect' }).click()
  assert.equal((await told).reasonCode, 0x98)
  await page.getByText('cellar-sensor-7 was disconnected.').waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('the rows have the room of a laptop', async () => {
  const page = await openPage(browser, { viewport: { width: 1280, height: 720 } })
  await login(page, broker)
  await page.goto(broker.url + '#/clients')
  const row = page.getByRole('row', { name: /attic-sensor-3/ })
  await row.waitFor()
  const list = await page.locator('.grid-scroll').boundingBox()
  const rows = list.height / (await row.boundingBox()).height - 1 // The head is as high as a row.
  assert.ok(rows >= 12, `${rows} rows are visible`)
  await page.context().close()
})

test('rows stay where they are when the order changes', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await broker.connect('zz-b')
  await page.goto(broker.url + '#/clients?q=zz-')
  const first = page.getByRole('grid').getByRole('row').nth(1)
  await first.getByText('zz-b').waitFor()
  await broker.connect('zz-a')
  await page.getByRole('button', { name: 'The order has changed' }).waitFor()
  assert.match(await first.innerText(), /zz-b/)
  await page.getByRole('button', { name: 'The order has changed' }).click()
  await first.getByText('zz-a').waitFor()
  await page.context().close()
})

test('the page of a slow subscriber begins with the diagnosis', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  const camera = await broker.connect('camera')
  for (const [qos, frames, diagnosis] of [
    [0, 2500, 'further QoS 0 messages are dropped'],
    [1, 6000, 'This queue has room for about'], // A clean session has 64 MiB.
  ]) {
    const viewer = await broker.connect(`viewer-${qos}`, { properties: {} })
    await viewer.subscribeAsync(`frames/${qos}`, { qos })
    viewer.stream.unpipe().pause()
    for (let i = 0; i < frames; i++) {
      await camera.publishAsync(`frames/${qos}`, Buffer.alloc(10_000), { qos })
    }
    await page.goto(`${broker.url}#/clients/client?id=viewer-${qos}`)
    await page.locator('main > .panel').first().getByText(diagnosis).waitFor()
    await page.locator('.page-head .state.bad').getByText('too slow').waitFor()
  }
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('many clients are disconnected at once', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  for (let i = 0; i < 5; i++) {
    await broker.connect(`lamp-${i}`, { reconnectPeriod: 0 })
  }
  await page.goto(broker.url + '#/clients?q=lamp-+state:connected')
  await page.getByRole('button', { name: 'Act on all 5' }).click()
  await page.getByRole('button', { name: 'Disconnect 5 clients' }).click()
  await page.getByText('Done: 5 of 5').waitFor()
  await page.getByRole('button', { name: 'Close' }).click()
  await page.getByText('No matching clients').waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a client is asked from its page, and its answer is shown', async () => {
  const lamp = await broker.connect('lamp-3')
  lamp.on('message', (_topic, payload, { properties }) => {
    if (properties?.responseTopic) {
      const { responseTopic, correlationData } = properties
      lamp.publish(responseTopic, `<b>${payload}</b> is on`, { properties: { correlationData } })
    }
  })
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/clients?q=lamp-3')
  await page.getByRole('row', { name: /lamp-3/ }).click()
  const form = page.locator('form', { has: page.getByLabel('Answer topic') })
  const send = () => form.getByRole('button', { name: 'Send' }).click()
  const result = form.getByRole('status')

  await form.getByLabel('Topic', { exact: true }).fill('lamps/3/get')
  await form.getByLabel('Payload').fill('light')
  await send()
  await result.getByText('acknowledged').waitFor()

  await form.getByLabel('Answer topic').fill('lamps/3/state')
  await send()
  await result.getByText('<b>light</b> is on').waitFor()

  await lamp.endAsync()
  await send()
  await result.getByText('not connected', { exact: true }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
