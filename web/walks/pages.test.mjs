import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Broker } from './broker.mjs'
import { clippedOn, flawsOf, launch, login, openPage } from './browser.mjs'
import { furnish } from './home.mjs'

// Each page is looked at in both themes, on a desk and on a phone. With SHOTS=FOLDER the pictures are
// kept there.

const pages = {
  overview: '',
  clients: 'clients',
  addDevice: 'clients/add',
  features: 'features',
  client: 'clients/client?id=old-tablet',
  topics: 'topics?topic=home/kitchen/temp',
  retained: 'retained',
  subscriptions: 'subscriptions',
  problems: 'problems',
  events: 'problems?part=events',
  history: 'problems?part=history',
  traces: 'traces',
  logs: 'logs',
  audit: 'audit',
  users: 'access',
  clientsOfSecurity: 'access?part=clients',
  groups: 'access?part=groups',
  roles: 'access?part=roles',
  rules: 'access?part=rules',
  simulate: 'access?part=simulate&action=publish&topic=secret/plans&client=curious',
  bans: 'access?part=bans',
  operators: 'access?part=operators',
  keys: 'access?part=keys',
  listeners: 'listeners',
  bridges: 'bridges',
  nodes: 'nodes',
  streams: 'streams',
  queues: 'streams?part=queues',
  delayed: 'streams?part=delayed',
  things: 'things',
  tenants: 'tenants',
  settings: 'settings',
  allSettings: 'settings?show=all',
  mqtt: 'mqtt',
  flows: 'flows',
  flow: 'flows/flow?name=warm',
  newFlow: 'flows/flow',
}

const shots = process.env.SHOTS
let broker, browser, leave

before(async () => {
  broker = await Broker.start('acl_file FOLDER/acl\nmax_queued_messages 200\nflow_file FOLDER/flows', {
    flows: `connector.history = {type = 'http', url = 'http://127.0.0.1:1'}
flow.warm = {sql = "SELECT upper(topic) AS room FROM 'home/#'", action = [{connector = 'history'}, {topic = 'warm'}]}
validation.short = {sql = "SELECT * FROM 'home/#' WHERE strlen(payload) < 20", on_failure = 'tag'}`,
    acl: 'pattern readwrite #\npattern deny secret/#\n',
  })
  broker.addOperator()
  leave = await furnish(broker)
  browser = await launch()
  if (shots) {
    await mkdir(shots, { recursive: true })
  }
})
after(async () => {
  leave()
  await browser.close()
  await broker.stop()
})

for (const colorScheme of ['dark', 'light']) {
  for (const [device, viewport] of [
    ['desk', { width: 1280, height: 800 }],
    ['phone', { width: 390, height: 800 }],
  ]) {
    test(`all pages are in order: ${colorScheme}, ${device}`, async () => {
      // the policy of the pages forbids the script of axe, too
      const page = await openPage(browser, { colorScheme, viewport, bypassCSP: true })
      await login(page, broker)
      const found = []
      for (const [name, address] of Object.entries(pages)) {
        await page.goto(broker.url + '#/' + address)
        await page.locator('main h1').waitFor()
        await page.locator('[aria-busy]').first().waitFor({ state: 'detached' })
        if (shots) {
          await page.waitForTimeout(1500) // so that charts have something to draw
          await page.screenshot({ path: join(shots, `${name}-${colorScheme}-${device}.png`) })
        }
        found.push(...(await flawsOf(page, name)))
        if (device === 'desk') {
          found.push(...(await clippedOn(page, name)))
        }
      }
      assert.deepEqual(found, [])
      assert.deepEqual(page.troubles, [])
      await page.context().close()
    })
  }
}

test('the policy of the pages forbids nothing that they need', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  for (const address of Object.values(pages)) {
    await page.goto(broker.url + '#/' + address)
    await page.locator('main h1').waitFor()
  }
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('the console works below any path', async () => {
  const below = '/ingress/unio/'
  const proxy = createServer((from, to) => {
    if (!from.url.startsWith(below)) {
      to.writeHead(404).end()
      return
    }
    const path = '/' + from.url.slice(below.length)
    const asked = request(
      { port: broker.adminPort, host: '127.0.0.1', path, method: from.method, headers: from.headers },
      (answer) => {
        to.writeHead(answer.statusCode, answer.headers)
        answer.pipe(to)
      },
    )
    asked.on('error', () => to.destroy())
    to.on('close', () => asked.destroy())
    from.pipe(asked)
  })
  await new Promise((done) => proxy.listen(0, '127.0.0.1', done))
  const page = await openPage(browser)
  await login(page, {
    ...broker,
    name: broker.name,
    password: broker.password,
    url: `http://127.0.0.1:${proxy.address().port}${below}`,
  })
  await page.getByRole('button', { name: 'Live', exact: true }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
  proxy.closeAllConnections()
  proxy.close()
})
