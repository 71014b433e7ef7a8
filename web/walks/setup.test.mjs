import assert from 'node:assert/strict'
import { appendFile } from 'node:fs/promises'
import { after, before, test } from 'node:test'
import mqtt from 'mqtt'
import { Broker, freePort } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'

const user = { username: 'sensor', password: 'sesame', reconnectPeriod: 0 }
let broker, browser, page, device

/** @param {string} name */
const click = (name) => page.getByRole('button', { name, exact: true }).click()
/** @param {string} label @param {string} text */
const fill = (label, text) => page.getByLabel(label, { exact: true }).fill(text)

before(async () => {
  broker = await Broker.start('persistence true\npersistence_location FOLDER')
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

test('the first user needs no password file', async () => {
  await page.goto(broker.url + '#/access')
  await click('New user')
  await fill('Username', user.username)
  await fill('Password', user.password)
  await shoot(page, 'user')
  await click('Create')
  await page.getByText('(console)').waitFor()
  await assert.rejects(broker.connect('guess', { ...user, password: 'wrong' }))
  device = await broker.connect('boiler', user)
})

test('rules are checked and simulated before they are saved', async () => {
  await page.goto(broker.url + '#/access?part=rules')
  await click('Edit rules')
  await fill('Rules', 'default allow\ndeny fly')
  await page.getByText(/^line 2/).waitFor()
  await fill('Rules', 'default allow\ndeny write topic=secret')
  await fill('Topic', 'secret')
  await click('Check')
  await page.getByRole('link', { name: '(console), line 2' }).waitFor()
  await shoot(page, 'rules')
  await device.publishAsync('secret', '', { qos: 1 })
  await click('Save')
  await click('Apply')
  await page.getByRole('button', { name: 'Edit rules' }).waitFor()
  await assert.rejects(device.publishAsync('secret', '', { qos: 1 }), /Not authorized/)
})

test('a schema and a validation reject a message', async () => {
  await page.goto(broker.url + '#/flows')
  await click('New schema')
  await fill('Name', 'reading')
  await fill('Definition', '{"required": ')
  await click('Save')
  await page.locator('textarea[aria-invalid]').waitFor()
  await fill('Definition', '{"required": ["temp"]}')
  await click('Save')
  await click('New validation')
  await fill('Name', 'readings')
  await page.getByLabel('Schema', { exact: true }).selectOption('reading')
  await shoot(page, 'validation')
  await click('Save')
  await page.getByRole('cell', { name: 'readings' }).waitFor()
  await device.publishAsync('sensors/1', '{"temp": 1}', { qos: 1 })
  await assert.rejects(device.publishAsync('sensors/1', '{}', { qos: 1 }), /Payload format/)
  await shoot(page, 'schemas')
  await page.goto(broker.url + '#/settings?part=export')
  await page.getByText('[validation.readings]').waitFor()
  await shoot(page, 'export')
})

test('the lines for a setting and a listener work as pasted', async () => {
  /** @param {string} picture */
  const paste = async (picture) => {
    await click('Show lines')
    await appendFile(broker.configuration, (await page.getByRole('group', { name: 'the line' }).textContent()) + '\n')
    await shoot(page, picture)
    await click('Cancel')
  }
  await page.goto(broker.url + '#/settings?show=all&q=retain_available')
  await click('Change')
  await fill('Value', 'perhaps')
  await click('Show lines')
  await page.getByText(/expected true or false/).waitFor()
  await fill('Value', 'false')
  await paste('setting')
  const port = await freePort()
  await page.goto(broker.url + '#/listeners')
  await click('New listener')
  await page.getByLabel('WebSocket').check()
  await page.getByLabel('Only for this host').check()
  await fill('Port', String(port))
  await paste('listener')
  await broker.halt()
  await broker.run()
  await assert.rejects(mqtt.connectAsync(`ws://127.0.0.1:${port}`, { reconnectPeriod: 0 }))
  const client = await mqtt.connectAsync(`ws://127.0.0.1:${port}`, { ...user, protocolVersion: 5 })
  broker.clients.push(client)
  assert.equal(client.connackPacket.properties.retainAvailable, false)
})
