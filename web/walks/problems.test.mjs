// With SHOTS=FOLDER, this walk also makes the pictures of docs/guides/bridge.md: FOLDER/bridge-*.png.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFile, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import mqtt from 'mqtt'
import { Broker, freePort, program, until } from './broker.mjs'
import { flawsOf, launch, openPage, shoot } from './browser.mjs'

const user = { username: 'sensor', password: 'secret' }
let broker, remote, browser, page, tlsPort

const open = (path) => page.goto(`${broker.url}#/${path}`)
const get = async (path) => (await page.request.get(`${broker.url}api/v1/${path}`)).json()
const row = (text) => page.getByRole('row').filter({ hasText: text })
const status = (...args) =>
  spawnSync(program, ['status', ...args, '--socket', join(broker.folder, 'admin.sock')], { encoding: 'utf8' }).stdout

async function configure(lines) {
  await appendFile(broker.configuration, lines + '\n')
  const done = spawnSync(program, ['reload', '--socket', join(broker.folder, 'admin.sock')], { encoding: 'utf8' })
  assert.equal(done.status, 0, done.stderr)
  return done.stderr + done.stdout
}

// review checks a page on a desk and on a phone.
async function review(name) {
  for (const width of [390, 1360]) {
    await page.setViewportSize({ width, height: 800 })
    assert.deepEqual(await flawsOf(page, name), [])
  }
  await shoot(page, name)
}

async function pictureForGuide(name, height, of = page) {
  if (process.env.SHOTS) {
    await page.setViewportSize({ width: 1100, height })
    await of.screenshot({ path: join(process.env.SHOTS, `bridge-${name}.png`), animations: 'disabled' })
    await page.setViewportSize({ width: 1360, height: 800 })
  }
}

before(async () => {
  remote = await Broker.start('persistence true\npersistence_location FOLDER')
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
  page = await openPage(browser, { bypassCSP: true })
  await page.goto(broker.command(['console']).trim())
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Create and log in' }).click()
  await page.getByText('Healthy', { exact: true }).waitFor()
})
after(async () => {
  await browser.close()
  await Promise.all([broker.stop(), remote.stop()])
  assert.deepEqual(page.troubles, [])
})

test('the broker of unio init accepts the command that the console suggests', async () => {
  await open('clients')
  const suggested = await page.getByText(`unio sub -p ${broker.port}`).textContent()
  const words = suggested
    .replace('NAME', user.username)
    .replace('PASSWORD', user.password)
    .replaceAll('"', '')
    .split(' ')
  execFileSync(program, [...words.slice(1), '-E'])
})

test('an outage of a bridge keeps its beginning over a restart, and stays in the history', async () => {
  assert.equal(await configure('flow_allow_hosts 127.0.0.1'), 'Reloaded.\n')
  await open('bridges')
  await page.getByRole('button', { name: 'New bridge' }).click()
  const form = page.getByRole('dialog')
  await form.getByLabel('Name', { exact: true }).fill('cloud')
  await form.getByLabel('Address').fill(`127.0.0.1:${remote.port}`)
  await form.getByLabel('Topics').fill('sensors/# out')
  await form.getByLabel('More options').fill('restart_timeout 1')
  await pictureForGuide('form', 900, form)
  await form.getByRole('button', { name: 'Test' }).click()
  await form.getByText('The test passed.').waitFor()
  await form.getByRole('button', { name: 'Save' }).click()
  await page.getByText(/^connected for/).waitFor()
  const far = await remote.connect('far', { clean: false })
  await far.subscribeAsync('sensors/#', { qos: 1 })
  const arrived = new Set()
  far.on('message', (_, payload) => arrived.add(String(payload)))

  await remote.halt()
  const sensor = await broker.connect('boiler', user)
  for (const reading of ['20', '21', '22']) {
    await sensor.publishAsync('sensors/boiler', reading, { qos: 1 })
  }
  await page.getByText(`127.0.0.1:${remote.port} refuses the connection`).waitFor()
  const { down_since: began, failures } = (await get('bridges')).items[0]
  await until('further attempts', async () => (await get('bridges')).items[0].failures > failures + 2)
  await page.getByText(/^down for ([3-9] s|\d\d s|\d+ min)/).waitFor()
  assert.equal(await page.getByText('dial tcp').isVisible(), false)
  await pictureForGuide('down', 400)
  await review('problems-bridge')
  const since = async () => (await get('problems')).items.find((p) => p.name === 'cloud')?.since
  assert.equal(Date.parse(await since()), Date.parse(began))

  await broker.halt()
  await broker.run()
  await page.goto(broker.command(['console']).trim())
  await page.getByRole('button', { name: 'Open the console' }).click()
  await page.getByRole('link', { name: 'Overview' }).waitFor()
  await open('problems')
  await row('cloud').getByText('3 queued').waitFor()
  assert.equal(Date.parse(await row('cloud').locator('time').getAttribute('datetime')), Date.parse(began))
  await row('cloud').getByText('Original error').click()
  await row('cloud').getByText('dial tcp').waitFor()
  await pictureForGuide('problem', 400)
  assert.match(status(), /bridge +cloud, 127\.0\.0\.1:\d+ +\w+ +3 queued +not connected: \S+ refuses the connection/)

  await remote.run()
  await until('the queued messages', () => arrived.size === 3)
  await page.getByText('No problems').waitFor()
  await page.getByRole('link', { name: 'History' }).click()
  await row('cloud')
    .getByText(/^after \d+/)
    .waitFor()
  await pictureForGuide('history', 400)
  assert.match(status('--history'), /\d+s +1 +error +bridge +cloud/)
})

test('what a reload leaves pending is named until it is in force', async () => {
  await configure(`connection plant\naddress 127.0.0.1:${remote.port}\ntopic plant/# out 1`)
  const plant = async () => (await get('bridges')).items.find((b) => b.name === 'plant')
  await until('the connection', async () => (await plant()).state === 'connected')
  assert.match(
    await configure('topic alarms/# out 1'),
    /bridge plant keeps its old settings.*\nReloaded\. 1 change is not in force yet\./,
  )
  await until('the line in the log', () => broker.output.includes('bridge plant keeps its old settings'))
  await open('settings')
  await page.getByRole('button', { name: 'Reload' }).click()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Reload' }).click()
  await page.getByRole('dialog').getByText('bridge plant keeps its old settings').waitFor()
  await shoot(page, 'problems-reload')
  await page.getByRole('button', { name: 'Close' }).click()
  await open('bridges')
  await page.getByText('A reload has changed this bridge').waitFor()
  await open('problems')
  await row('plant').getByText('keeps its old settings').waitFor()
  assert.equal(await configure('bridge_reload_type immediate'), 'Reloaded.\n')
  await row('plant').waitFor({ state: 'detached' })
})

test('problems of clients and flows say who and since when, and lead to a remedy', async () => {
  const flows = join(broker.folder, 'flows.toml')
  await writeFile(
    flows,
    `connector.db = {type = 'sql', url = 'postgres://mqtt@localhost:${await freePort()}/plant'}
flow.readings = {sql = "SELECT * FROM 'jobs'", action = [{connector = 'db', statement = 'INSERT INTO readings VALUES (1)'}]}`,
  )
  await configure(`max_queued_messages 5\nflow_file ${flows}`)
  const distrustful = mqtt.connect(`mqtts://127.0.0.1:${tlsPort}`, { reconnectPeriod: 0 })
  await once(distrustful, 'error')
  distrustful.end(true)
  const ca = await readFile(join(broker.folder, 'certs/ca.crt'))
  const worker = await mqtt.connectAsync(`mqtts://127.0.0.1:${tlsPort}`, {
    ...user,
    ca,
    clientId: 'worker',
    clean: false,
  })
  await worker.subscribeAsync('jobs', { qos: 1 })
  await worker.endAsync()
  const boss = await broker.connect('boss', user)
  for (let i = 0; i < 5; i++) {
    await boss.publishAsync('jobs', '{}', { qos: 1 })
  }
  await row('Refused').getByText('127.0.0.1', { exact: true }).waitFor()
  await row('Refused').getByText('may not trust the broker').waitFor()
  await row('Slow consumer').getByText('user sensor').waitFor()
  await row('readings')
    .getByText(/is failing: \S+ refuses the connection/)
    .waitFor()
  await review('problems-current')
  for (const link of await page.getByRole('link', { name: 'What to do' }).all()) {
    const target = new URL(await link.getAttribute('href'), broker.url)
    assert.ok(
      (await (await page.request.get(target.href)).text()).includes(`id="${target.hash.slice(1)}"`),
      target.href,
    )
  }
  await row('readings').getByRole('link', { name: 'readings' }).click()
  await page.getByText(/^\S+ refuses the connection/).waitFor()
  await review('problems-flow')
  await open('clients/client?id=worker')
  await page.getByRole('link', { name: 'max_queued_messages' }).waitFor()
  await review('problems-queue')
  await open('problems?part=history')
  await row('readings').getByText('not yet').waitFor()
  await review('problems-history')
  await open('settings?show=all&q=tenant')
  await row('tenant_')
    .getByRole('link', { name: /^tenant_/ })
    .first()
    .waitFor()
  assert.doesNotMatch(await page.locator('main').textContent(), /`|]\(/)
  await review('problems-settings')
})
