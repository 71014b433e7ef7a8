import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Broker, freePort, until } from './broker.mjs'
import { call, flawsOf, launch, login, openPage, shoot } from './browser.mjs'

// begin starts a broker, a browser, and a server that stands for ntfy, Slack and Telegram.
async function begin(t, options = '', files = {}) {
  const got = []
  const service = createServer(async (from, to) => {
    const known = !from.url.includes('wrong')
    if (known) got.push(`${from.url} ${await text(from)}`)
    to.writeHead(known ? 200 : 404).end(known ? '{"ok":true}' : 'no_service')
  })
  await new Promise((done) => service.listen(0, '127.0.0.1', done))
  const broker = await Broker.start(`flow_allow_hosts 127.0.0.1\n${options}`, files)
  const browser = await launch()
  t.after(async () => {
    await browser.close()
    await broker.stop()
    service.close()
  })
  broker.addOperator()
  const page = await openPage(browser, { bypassCSP: true })
  await login(page, broker)
  return {
    broker,
    page,
    url: `http://127.0.0.1:${service.address().port}`,
    click: (name) => page.getByRole('button', { name, exact: true }).click(),
    field: (name) => page.getByLabel(name, { exact: true }),
    receives: (pattern) => until(`a message like ${pattern}`, () => got.some((line) => pattern.test(line)), 60_000),
  }
}

test('an operator tests each service, and hears of a bridge that is down and of a silent sensor', async (t) => {
  const { broker, page, url, click, field, receives } = await begin(
    t,
    `connection cloud\naddress 127.0.0.1:${await freePort()}\ntopic out/# out 1`,
  )
  await page.goto(broker.url + '#/problems')
  await click('Notify me')
  await field('Send to').selectOption('Slack')
  await field('URL of the incoming webhook').fill(url + '/wrong')
  await click('Test')
  await page.getByRole('alert').filter({ hasText: '404' }).waitFor()
  await field('URL of the incoming webhook').fill(url + '/services/a')
  await click('Test')
  await receives(/^\/services\/a .*"text":"This is a test/)
  await field('Send to').selectOption('Telegram')
  await field('Token of the bot').fill('1:abc')
  await field('Chat ID').fill('-100')
  await page.getByText('More', { exact: true }).click()
  await field('Server, if it is your own').fill(url)
  await click('Test')
  await receives(/^\/bot1:abc\/sendMessage \{"chat_id":"-100"/)
  await field('Send to').selectOption('Webhook')
  await field('URL').fill(url + '/hook')
  await click('Test')
  await receives(/^\/hook \{"event":"test"/)
  await field('Send to').selectOption('ntfy')
  await field('URL of the topic').fill(url + '/alarms')
  await click('Test')
  await page.getByText('The test message was accepted').waitFor()
  assert.deepEqual(await flawsOf(page, 'Notify me'), [])
  await shoot(page, 'notify-me')
  await click('Save')
  await page.getByRole('link', { name: 'notify-problems' }).waitFor()

  const sensor = await broker.connect('sensor')
  const topic = "cellar/it's <b>"
  await sensor.publishAsync(topic, '4', { qos: 1, retain: true })
  await page.goto(`${broker.url}#/topics?topic=${encodeURIComponent(topic)}`)
  await page.getByRole('button', { name: 'Tell me when this topic is silent' }).waitFor()
  await shoot(page, 'topic-silence')
  await click('Tell me when this topic is silent')
  await page.getByRole('link', { name: 'Watched for silence' }).click()
  assert.equal(await field('Silent after').inputValue(), '15m')
  await field('Silent after').fill('1s')
  await click('Save')
  await page.getByText('silent-cellar-it-s-b is saved').waitFor()
  await sensor.publishAsync(topic, '5', { qos: 1 })
  await receives(/^\/alarms Silent: cellar\/it's <b>\nLast message: \d/)
  await page.getByRole('region', { name: 'Silent keys' }).getByText(topic).waitFor()
  assert.deepEqual(await flawsOf(page, 'silent keys'), [])
  await shoot(page, 'silent-keys')
  await click(`Forget ${topic}`)
  await page.getByRole('region', { name: 'Silent keys' }).waitFor({ state: 'detached' })

  await receives(/^\/alarms Error: bridge cloud: not connected/)
  assert.deepEqual(page.troubles, [])
})

test('the editor keeps and changes the keys of a flow with state', async (t) => {
  const { broker, page, click, field } = await begin(t)
  const saved = () => page.evaluate(() => fetch('api/v1/flows/calm').then((answer) => answer.json()))
  const flow = {
    sql: "SELECT payload.temp AS temp FROM 'rooms/+'",
    key: 'clientid',
    max_keys: 50,
    actions: [{ topic: 'calm' }],
  }
  await call(page, 'flows/calm', { ...flow, throttle: '10s', changes: true, deadband: 0.5 }, 'PUT')
  await page.goto(broker.url + '#/flows/flow?name=calm')
  assert.equal(await field('Deadband').inputValue(), '0.5')
  await field('Interval').fill('20s')
  await click('Save')
  await until('the new interval', async () => (await saved()).throttle === '20s')
  assert.deepEqual(await saved(), { ...flow, throttle: '20s', changes: true, deadband: 0.5, by_admin: true })
  await field('Pass on').selectOption('window')
  await field('Window').fill('1ms')
  await click('Save')
  await page.getByRole('alert').filter({ hasText: 'expected' }).first().waitFor()
  await field('Window').fill('1m')
  await field('Sample topic').fill('rooms/1')
  await click('Test with sample')
  await page.getByText(/"count":1.*"avg":31.5/).waitFor()
  await click('Save')
  await until('the window', async () => (await saved()).window === '1m')
  assert.deepEqual(await saved(), { ...flow, window: '1m', by_admin: true })
  assert.deepEqual(page.troubles, [])
})

test('the editor makes a series for Prometheus', async (t) => {
  const { broker, page, click, field } = await begin(t)
  await page.goto(broker.url + '#/flows')
  await click('New connector')
  await field('Name').fill('prom')
  await field('Product').selectOption('Prometheus')
  await click('Add')
  await page.getByRole('link', { name: 'New flow' }).click()
  await field('Name').fill('heat')
  await field('Target').selectOption('prom')
  await field('Metric name').fill('oven_celsius')
  await field('Value').fill('${temp}')
  await field('Labels').fill('{"client": "${clientid}"}')
  await click('Save')
  await page.getByRole('heading', { name: 'Status' }).waitFor()
  await (await broker.connect('oven')).publishAsync('plant/1', '{"temp": 35}', { qos: 1 })
  const series = () => page.evaluate(() => fetch('metrics/flows').then((answer) => answer.text()))
  await until('the series', async () => (await series()).includes('oven_celsius{client="oven"} 35'))
  assert.deepEqual(page.troubles, [])
})

test('a Kafka source shows its topics, its lag and its problem, and no statement', async (t) => {
  const flows = `connector.k = {type = "kafka", servers = ["127.0.0.1:${await freePort()}"]}
source.orders = {connector = "k", topics = ["commands"], topic = "devices/all"}`
  const { broker, page } = await begin(t, 'flow_file FOLDER/flows.toml', { 'flows.toml': flows })
  await page.goto(broker.url + '#/flows')
  await page.getByText('from Kafka: commands').waitFor()
  await page.getByRole('link', { name: 'orders' }).click()
  await page.getByText('a Kafka source, defined in flow_file').waitFor()
  await page.getByText('Kafka lag: 0').waitFor()
  await page.getByText('has a problem').waitFor()
  assert.equal(await page.getByRole('heading', { name: 'Definition' }).count(), 0)
  assert.equal(await page.getByRole('button', { name: 'Test with sample' }).count(), 0)
  assert.deepEqual(page.troubles, [])
})
