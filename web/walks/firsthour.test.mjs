import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import mqtt from 'mqtt'
import { Broker, freePort, program } from './broker.mjs'
import { launch, openPage, shoot } from './browser.mjs'

const user = { username: 'sensor', password: 'secret' }
let broker, browser, page, tlsPort

before(async () => {
  broker = await Broker.blank()
  tlsPort = await freePort()
  execFileSync(
    program,
    [
      'init',
      '--dir',
      broker.folder,
      '--user',
      user.username,
      '--lan=false',
      '--port',
      broker.port,
      '--tls-port',
      tlsPort,
      '--console-port',
      broker.adminPort,
    ],
    { input: user.password },
  )
  await broker.run()
  browser = await launch()
  page = await openPage(browser)
})
after(async () => {
  await browser.close()
  await broker.stop()
  assert.deepEqual(page.troubles, [])
})

test('from two commands to a device with a password and TLS', async () => {
  await page.goto(broker.command(['console']).trim())
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Create and log in' }).click()
  await page.getByText('Only programs on this host can connect').waitFor()
  await page.getByText('Healthy', { exact: true }).waitFor()
  await shoot(page, 'empty')
  const ca = await readFile(join(broker.folder, 'certs/ca.crt'))
  const device = await mqtt.connectAsync(`mqtts://127.0.0.1:${tlsPort}`, {
    ...user,
    ca,
    clientId: 'boiler',
    clean: false,
  })
  broker.clients.push(device)
  await page.getByRole('link', { name: 'boiler' }).click()
  await page.getByText(/TLS.1\.3/).waitFor()
  await page.getByText('never', { exact: true }).waitFor()
  await device.endAsync()
})

test('a refused device is found after a restart, and let in', async () => {
  const login = { username: 'garage', password: 'sesame', reconnectPeriod: 0 }
  await assert.rejects(broker.connect('garage-door-7', login))
  await broker.halt()
  await broker.run()
  await page.goto(broker.command(['console']).trim())
  await page.getByRole('button', { name: 'Open the console' }).click()
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Clients' }).click()
  await page.getByLabel('Search clients').fill('door')
  await page.getByText('unknown user').waitFor()
  await shoot(page, 'refused')
  await page.getByRole('button', { name: 'Add user' }).click()
  await page.getByLabel('Password').fill(login.password)
  await page.getByRole('button', { name: 'Create' }).click()
  await page.getByRole('button', { name: 'Set password' }).waitFor()
  await broker.connect('garage-door-7', login)
  await page.getByText('unknown user').waitFor({ state: 'detached' })
})

test('Sparkplug is decoded', async () => {
  const topic = 'spBv1.0/plant/NDATA/line1'
  // one metric: the name rpm, the type Int32, and 42
  await broker.clients
    .at(-1)
    .publishAsync(topic, Buffer.from('12090a0372706d2003502a', 'hex'), { retain: true, qos: 1 })
  await page.goto(broker.url + '#/topics?topic=' + topic)
  await page.getByText('"name": "rpm"').waitFor()
  await shoot(page, 'sparkplug')
})

test('a bridge is made and tested; when it breaks it is the verdict, and counts as no client', async () => {
  const remote = await Broker.start()
  try {
    await page.goto(broker.url + '#/bridges')
    await page.getByRole('button', { name: 'New bridge' }).click()
    const form = page.getByRole('dialog')
    await form.getByLabel('Name', { exact: true }).fill('cloud')
    await form.getByLabel('Address').fill(`127.0.0.1:${remote.port}`)
    await form.getByLabel('Topics').fill('up/# out 1')
    await form.getByLabel('More options').fill('notifications false')
    await form.getByRole('button', { name: 'Save' }).click()
    await form.getByText("Add 'flow_allow_hosts 127.0.0.1'").waitFor()
    await shoot(page, 'bridge-refused')
    await appendFile(broker.configuration, 'flow_allow_hosts 127.0.0.1\n')
    broker.command(['reload'])
    await form.getByRole('button', { name: 'Test' }).click()
    await form.getByText('The test passed.').waitFor()
    await shoot(page, 'bridge-tested')
    await form.getByRole('button', { name: 'Save' }).click()
    await page.getByText(/^connected for/).waitFor()
    const far = await remote.connect('far')
    await far.subscribeAsync('up/#')
    const arrived = once(far, 'message', { signal: AbortSignal.timeout(60_000) })
    await broker.clients.at(-1).publishAsync('up/1', 'hello', { qos: 1 })
    assert.equal(String((await arrived)[1]), 'hello')
    assert.match(broker.command(['bridge', 'test', 'cloud']), /is accepted/)
    await shoot(page, 'bridge')
  } finally {
    await remote.stop()
  }
  await page.goto(broker.url + '#/')
  await page.getByText('Bridge, cloud:').waitFor()
  await page.getByText('Unhealthy').waitFor()
  const get = async (path) => (await page.request.get(broker.url + 'api/v1/' + path)).json()
  const { connected, offline } = (await get('clients?include=gone')).facets.state
  await page.getByRole('link', { name: `Connected ${connected} and ${offline} offline` }).waitFor()
  await page.getByRole('link', { name: new RegExp(`^Retained ${(await get('retained')).items.length} `) }).waitFor()
  await shoot(page, 'verdict')
  await page.getByRole('link', { name: '1 problem' }).click()
  await page.getByRole('region', { name: 'Errors' }).getByRole('link', { name: 'cloud' }).waitFor()
  await shoot(page, 'problems')
  assert.throws(() => broker.command(['status']))
})
