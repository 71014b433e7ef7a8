// Follows docs/guides/tenants.md, with a shutdown and a crash of the broker in the middle. With SHOTS, it
// also takes the guide's pictures, tenants-*.png.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Broker, freePort, program, until } from './broker.mjs'
import { clippedOn, flawsOf, launch, openPage, shoot } from './browser.mjs'

const own = { username: 'joe', password: 'secret', reconnectPeriod: 0 }
const dev = { ...own, username: 'dev@acme' }
const withoutSession = { properties: { sessionExpiryInterval: 0 } }

let broker, browser

before(async () => {
  broker = await Broker.blank()
  execFileSync(
    program,
    [
      'init',
      '--dir',
      broker.folder,
      '--user',
      own.username,
      '--lan=false',
      '--tenants',
      '--history',
      '--port',
      broker.port,
      '--tls-port',
      await freePort(),
      '--console-port',
      broker.adminPort,
    ],
    { input: own.password },
  )
  await broker.run()
  broker.addOperator()
  for (const tenant of ['acme', 'zebra']) {
    broker.command(['tenant', 'add', tenant])
    broker.command(['tenant', 'user', 'set', tenant, 'dev'], own.password + '\n')
  }
  broker.command(['admin', 'user', 'add', 'ann@acme', '--role', 'admin', '--tenant', 'acme'], broker.password + '\n')
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

/** @param {string} name */
async function logInAs(name) {
  const page = await openPage(browser, { bypassCSP: true })
  await page.goto(broker.url + '#/clients')
  await page.getByLabel('Name').fill(name)
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('heading', { name: 'Clients' }).waitFor()
  return page
}

/**
 * inspect checks a page on a phone and on a desk, and takes its pictures.
 * @param {import('playwright-core').Page} page @param {string} name
 */
async function inspect(page, name) {
  for (const width of [390, 1360]) {
    await page.setViewportSize({ width, height: 800 })
    await page.locator('[aria-busy]').first().waitFor({ state: 'detached' })
    assert.deepEqual(await flawsOf(page, `${name} at ${width}`), [])
  }
  await shoot(page, name)
  assert.deepEqual(page.troubles, [])
}

/** @param {import('playwright-core').Page} page @param {string} name */
async function pictureForGuide(page, name) {
  if (process.env.SHOTS) {
    await page.setViewportSize({ width: 1200, height: 640 })
    await page.reload() // This closes the notices of earlier steps.
    await page.waitForTimeout(1500)
    await page.screenshot({ path: join(process.env.SHOTS, `tenants-${name}.png`) })
  }
}

/** @param {import('playwright-core').Page} page @param {RegExp} name */
const refused = (page, name) => page.getByRole('region', { name: 'Refused connections' }).getByRole('row', { name })

/** @param {import('playwright-core').Page} page @param {RegExp} name */
const listed = (page, name) => page.getByRole('grid').getByRole('row', { name })

test('after a shutdown and a crash, the console and the commands say why each device left', async () => {
  await (await broker.connect('phone', own)).endAsync()
  await broker.connect('door', own)
  await broker.connect('doorbell', { ...own, ...withoutSession })
  await assert.rejects(broker.connect('pump', { ...dev, password: 'outdated' }))
  await assert.rejects(broker.connect('valve', { ...dev, username: 'dve@acme' }))
  await assert.rejects(broker.connect('zebra-pump', { ...dev, username: 'dev@zebra', password: 'outdated' }))
  await broker.halt()

  await broker.run()
  const boiler = await broker.connect('boiler', dev)
  await boiler.publishAsync('boiler/state', '{"id":7,"temp":61}', { qos: 1, retain: true })
  const thermostat = await broker.connect('thermostat', { ...own, ...withoutSession })
  await thermostat.publishAsync('hall/temperature', '21.5', { qos: 1 })
  await (await broker.connect('mqttjs_3fa8b2c1', { ...own, ...withoutSession })).endAsync()
  const journal = join(broker.folder, 'data', 'mosquitto.db.unio', 'events.journal')
  await until('the next batch', async () => (await readFile(journal, 'utf8')).includes('"one_time"'))
  broker.clients.forEach((c) => c.on('error', () => {})) // the crash resets their connections
  await broker.halt('SIGKILL')
  await broker.run()

  const sessions = broker.command(['sessions'])
  assert.match(sessions, /^phone .* the client sent DISCONNECT$/m)
  assert.match(sessions, /^door .* the broker was shut down$/m)
  assert.match(sessions, /^boiler .* the broker crashed, was killed or lost power$/m)
  assert.match(broker.command(['clients', 'doorbell']), /why it left +the broker was shut down/)

  const page = await logInAs(broker.name)
  await listed(page, /door .*ago broker shutdown/).waitFor()
  await listed(page, /boiler .*ago broker crash temp 61, id 7 .*127\.0\.0\.1/).waitFor()
  await listed(page, /doorbell .*ago broker shutdown/).waitFor()
  await listed(page, /thermostat .*ago broker crash temperature 21.5/).waitFor()
  await page.getByRole('button', { name: /^Offline\s*5$/ }).waitFor()
  await page.getByRole('button', { name: /^One-time\s*1$/ }).waitFor()
  assert.equal(await listed(page, /mqttjs/).count(), 0)
  assert.match(broker.command(['status']), /0 connected, 5 offline/)
  await page.setViewportSize({ width: 1280, height: 800 })
  await page.getByLabel('Sort by').selectOption('dropped')
  await page.getByRole('columnheader', { name: 'Dropped' }).waitFor()
  assert.deepEqual(await clippedOn(page, 'departed'), [])
  await inspect(page, 'departed')
  await listed(page, /thermostat/).click()
  await page.getByRole('row', { name: /hall\/temperature 21.5/ }).waitFor()
  await page.getByRole('listitem').filter({ hasText: 'the broker crashed' }).waitFor()
  await page.getByRole('listitem').filter({ hasText: 'connected' }).waitFor()
  await inspect(page, 'departed-client')
  await page.goto(broker.url + '#/')
  await page.getByRole('link', { name: 'Connected 0 and 5 offline' }).waitFor()

  await page.goto(broker.url + '#/clients?q=door')
  await page.getByRole('button', { name: 'Act on all 2' }).click()
  await page.getByText('This leaves out 1 client without a session.').waitFor()
  await page.getByRole('button', { name: 'Forget them instead' }).click()
  await page.getByRole('button', { name: 'Forget 1 client' }).click()
  await listed(page, /doorbell/).waitFor({ state: 'detached' })
  await page.goto(broker.url + '#/clients/client?id=thermostat')
  await page.getByRole('button', { name: 'Forget' }).click()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Forget' }).click()
  await page.getByText('thermostat was forgotten.').waitFor()
  assert.match(broker.command(['status']), /0 connected, 3 offline/)

  await page.goto(broker.url + '#/tenants?id=acme')
  await page.getByText('dev@acme').first().waitFor()
  await pictureForGuide(page, 'login')
})

test('the admin of a tenant sees how its devices log in, and why they were refused', async () => {
  const page = await logInAs('ann@acme')
  await refused(page, /pump .*refused: wrong password/).waitFor()
  await refused(page, /valve .*refused: the tenant has no such user/).waitFor()
  assert.doesNotMatch(await page.content(), /zebra|doorbell|\$tenant/)
  await inspect(page, 'tenant-refused')
  await pictureForGuide(page, 'refused')

  await page.keyboard.press('Control+k')
  await page.getByRole('combobox', { name: 'Search' }).fill('pump')
  await page.getByRole('option', { name: /pump.*refused/ }).click()
  await page.getByText("Check the client's user name and password").waitFor()
  assert.doesNotMatch(await page.content(), /zebra/)

  const key = broker.command(['admin', 'key', 'add', 'laptop', '--tenant', 'acme']).trim()
  const found = broker.command(['clients', '-q', 'pump', '--key', key])
  assert.match(found, /^pump +refused .* wrong password$/m)
  assert.doesNotMatch(found, /zebra/)
  assert.match(broker.command(['clients', 'pump', '--key', key]), /why it was refused +wrong password/)

  await page.goto(broker.url + '#/traces?client=pump')
  await page.getByRole('button', { name: 'Start' }).click()
  await page.getByRole('button', { name: 'Stop' }).first().waitFor()
  await assert.rejects(broker.connect('pump', { ...dev, password: 'outdated' }))
  await page.getByText('wrong password').first().waitFor()
  await inspect(page, 'tenant-trace')

  await page.goto(broker.url + '#/tenant')
  await page.getByRole('region', { name: 'How devices log in' }).getByText('dev@acme').first().waitFor()
  await inspect(page, 'tenant-login')
})
