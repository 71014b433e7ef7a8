import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import mqtt from 'mqtt'
import { Broker, freePort } from './broker.mjs'
import { call, clippedOn, launch, login, openPage, shoot } from './browser.mjs'

let broker, browser, page, tenantPort

/** @param {string} name */
const inMenu = (name) => page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name })
const offFeatures = () => page.getByRole('main').getByRole('heading', { level: 2 }).allInnerTexts()

before(async () => {
  tenantPort = await freePort()
  broker = await Broker.start(`persistence true
persistence_location FOLDER
listener ${tenantPort} 127.0.0.1
tenant_from user:@`)
  broker.addOperator()
  browser = await launch()
  page = await openPage(browser)
  await login(page, broker)
})
after(async () => {
  await browser.close()
  await broker.stop()
  assert.deepEqual(page.troubles, [])
})

test('features that are off are on one page, and join the menu when they are in use', async () => {
  await inMenu('More features').click()
  await page.getByRole('link', { name: 'Open Nodes' }).waitFor()
  const off = ['Things', 'Streams', 'Tenants', 'Bridges', 'Flows', 'Nodes']
  assert.deepEqual(await offFeatures(), off)
  for (const name of off) {
    assert.equal(await inMenu(name).count(), 0, name)
  }
  await shoot(page, 'features')
  await inMenu('Topics').click()
  await page.getByRole('button', { name: 'Keep history of all topics' }).first().click()
  await inMenu('Streams').waitFor()
  await inMenu('More features').click()
  await page.getByRole('link', { name: 'Open Nodes' }).waitFor()
  assert.deepEqual(await offFeatures(), off.toSpliced(1, 1))
})

test("the broker's own subscriptions are out of sight until they are asked for", async () => {
  await (await broker.connect('reader')).subscribeAsync('home/+')
  await inMenu('Subscriptions').click()
  await page.getByRole('gridcell', { name: 'home/+' }).waitFor()
  const ofHistory = page.getByRole('gridcell', { name: '#', exact: true })
  assert.equal(await ofHistory.count(), 0)
  await page.getByLabel("Include the broker's own").click()
  await ofHistory.waitFor()
})

test('the stage of a flow is not called $state', async () => {
  const flow = { sql: "SELECT * FROM 'home/#'", throttle: '1m', actions: [{ name: 'out', topic: 'calm' }] }
  await call(page, 'flows/calm', flow, 'PUT')
  await page.goto(broker.url + '#/flows')
  await page.getByRole('cell', { name: 'Mode of the flow' }).waitFor()
  assert.doesNotMatch(await page.getByRole('main').innerText(), /\$state/)
})

test('the clients of tenants fit into 1280 pixels, with the menu of each row', async () => {
  await call(page, 'tenants', { name: 'acme' })
  await call(page, 'tenants/acme/users/ann', { password: 'sesame' }, 'PUT')
  const user = { username: 'ann@acme', password: 'sesame' }
  broker.clients.push(await mqtt.connectAsync(`mqtt://127.0.0.1:${tenantPort}`, user))
  await page.setViewportSize({ width: 1280, height: 800 })
  await inMenu('Clients').click()
  await page.getByRole('columnheader', { name: 'Tenant' }).waitFor()
  assert.deepEqual(await clippedOn(page, 'clients'), [])
})
