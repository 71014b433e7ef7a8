import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'

let broker, browser, device

before(async () => {
  broker = await Broker.start()
  broker.addOperator()
  browser = await launch()
  device = await broker.connect('gateway')
})
after(async () => {
  await browser.close()
  await broker.stop()
})

// retain publishes retained messages, some hundreds at a time.
async function retain(prefix, count) {
  for (let i = 0; i < count; i += 500) {
    await Promise.all(
      Array.from({ length: Math.min(500, count - i) }, (_, k) =>
        device.publishAsync(`${prefix}/${i + k}`, String(i + k), { qos: 1, retain: true }),
      ),
    )
  }
}

test('8,000 of 50,000 retained messages are deleted, and come back', async () => {
  await retain('plant', 42_000)
  await retain('old', 8000)
  const page = await openPage(browser)
  await login(page, broker)
  await page.getByRole('link', { name: 'Retained' }).first().click()
  await page.getByText(/in total/).waitFor()
  await page.getByLabel('Topic filter').fill('old/#')
  await page.keyboard.press('Enter')
  await page.getByRole('row', { name: /old\/0/ }).waitFor()
  await page.getByRole('button', { name: 'Delete matching' }).click()
  await page.getByText('Delete 8,000 retained messages?').waitFor()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete' }).click()
  await page.getByText('Done: 8,000 of 8,000').waitFor()
  await page.getByRole('button', { name: 'Close' }).click()
  await page.getByText('No matching retained messages').waitFor()
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByText('Done: 8,000 of 8,000').waitFor()
  await page.getByRole('row', { name: /old\/0/ }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a topic is watched at 1,000 messages a second', async () => {
  let sent = 0
  const timer = setInterval(() => {
    for (let i = 0; i < 20; i++) {
      device.publish('meter/power', JSON.stringify({ watt: 100 + (sent++ % 50) }))
    }
  }, 20)
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/topics')
  await page.getByRole('row', { name: /meter/ }).getByRole('button', { name: 'Open meter' }).click()
  await page.getByRole('row', { name: /power/ }).click()
  await page.getByText('"watt"').first().waitFor()
  await until('messages', async () => {
    const text = await page.getByText(/since this page was opened/).innerText()
    return Number(text.split(' ')[0].replace(',', '')) > 2000
  })
  clearInterval(timer)
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a message is published from the page', async () => {
  await device.subscribeAsync('lamp/set')
  const came = new Promise((done) =>
    device.on('message', (topic, payload) => topic === 'lamp/set' && done(String(payload))),
  )
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/topics?topic=lamp/set')
  await page.getByRole('textbox', { name: 'Payload' }).fill('on')
  await page.getByRole('button', { name: 'Publish' }).click()
  assert.equal(await came, 'on')
  await page.context().close()
})

test('names and payloads of any kind are only shown', async () => {
  const markup = '<img src=x onerror=alert(1)>'
  await broker.connect(markup)
  const long = 'x'.repeat(65_000)
  const payloads = {
    [`bad/${markup}`]: markup,
    [long]: 'long',
    'bad/big': Buffer.alloc(1 << 20, 'a'),
    'bad/binary': Buffer.from([0, 255, 1, 254]),
    'bad/json': '{"a": [1, 2',
    'bad/empty': '',
  }
  for (const [topic, payload] of Object.entries(payloads)) {
    await device.publishAsync(topic, payload, { qos: 1, retain: payload !== '' })
  }
  const page = await openPage(browser)
  page.on('dialog', () => page.troubles.push('a script has run'))
  await login(page, broker)
  await page.goto(broker.url + '#/clients/client?id=' + encodeURIComponent(markup))
  await page.getByRole('heading', { name: markup }).waitFor()
  for (const topic of Object.keys(payloads).filter((t) => t !== long)) {
    await page.goto(broker.url + '#/topics?topic=' + encodeURIComponent(topic))
    await page.locator('.watched').getByText(topic).first().waitFor()
  }
  await page.goto(broker.url + '#/topics?topic=bad/binary')
  await page.getByText('00 ff 01 fe').first().waitFor()
  await page.goto(broker.url + '#/retained?filter=%2B')
  await page
    .getByRole('row', { name: /x{100}/ })
    .first()
    .waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('answers with errors are told, and the page goes on', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  for (const [status, body] of [
    [500, '{"title":"Internal Server Error","status":500,"code":"internal","detail":"the broker is confused"}'],
    [502, '<html>Bad gateway</html>'],
    [429, '{}'],
  ]) {
    await page.route('**/api/v1/listeners', (route) => route.fulfill({ status, body }))
    await page.goto(broker.url + '#/problems')
    await page.goto(broker.url + '#/listeners')
    await page
      .getByText(status === 500 ? 'the broker is confused' : `status ${status}`)
      .first()
      .waitFor()
    await page.unroute('**/api/v1/listeners')
    await page.getByText(`127.0.0.1:${broker.port}`).waitFor()
  }
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
