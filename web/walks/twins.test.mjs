// Clients with the same id, and clients with the same topic, each have their own row and values.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker, freePort } from './broker.mjs'
import { call, clippedOn, launch, login, openPage, shoot } from './browser.mjs'

let broker, browser, mountedPort, tenantPort

before(async () => {
  mountedPort = await freePort()
  tenantPort = await freePort()
  broker = await Broker.start(`
persistence true
persistence_location FOLDER/
listener ${mountedPort} 127.0.0.1
mount_point site2/
listener ${tenantPort} 127.0.0.1
tenant_from user:@
`)
  broker.addOperator()
  broker.command(['tenant', 'add', 'acme'])
  broker.command(['tenant', 'user', 'set', 'acme', 'dev'], 'secret\n')
  browser = await launch()
})
after(async () => {
  await browser?.close()
  await broker.stop()
})

/** @param {string} id @param {string} topic @param {string} payload */
async function publish(id, topic, payload, options = {}) {
  const client = await broker.connect(id, options)
  await client.publishAsync(topic, payload, { qos: 1 })
}

test('each row has the values of its own client, and says which client that is', async () => {
  const page = await openPage(browser, { viewport: { width: 1280, height: 800 } })
  await login(page, broker)
  await call(page, 'streams/history', { filters: ['#'], keep: 100 }, 'PUT')
  await publish('twin', 'tw/a', '{"plain":1}')
  await publish('twin', 'tw/a', '{"mounted":2}', { port: mountedPort })
  await broker.connect('twin', { port: tenantPort, username: 'dev@acme', password: 'secret' })
  await publish('switch-a', 'lamp/state', 'on')
  await publish('switch-b', 'lamp/state', 'off')
  /** @param {RegExp} name */
  const row = (name) => page.getByRole('grid').getByRole('row', { name })
  await page.goto(broker.url + '#/clients')
  await page.reload()
  await row(/twin site2\/ now mounted 2/).waitFor()
  await row(/twin now plain 1 (?!.*mounted)/).waitFor()
  await row(/switch-a now state on/).waitFor()
  await row(/switch-b now state off/).waitFor()
  assert.deepEqual(await clippedOn(page, 'twins'), [])
  await shoot(page, 'twins')

  await page.setViewportSize({ width: 390, height: 800 })
  await row(/twin now acme/).waitFor()
  await row(/twin now site2\/ mounted 2/).waitFor()
  await row(/twin now plain 1$/).click()
  await page.getByRole('row', { name: /^tw\/a/ }).waitFor()
  await page.getByText('The newest messages in the history.').waitFor()
  await page.getByText('site2/tw/a').first().waitFor({ state: 'detached' })
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
