import assert from 'node:assert/strict'
import { appendFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'
import { startDatabases } from './databases.mjs'

const messages = {
  "plant/ann's oven": '{"Temp": 21.5, "order": {"no.": "a b"}}',
  'spBv1.0/plant/NDATA/line1': Buffer.from('12090a0372706d2003502a', 'hex'), // rpm is 42
}

test('JSON and Sparkplug get into PostgreSQL and InfluxDB by the console alone', async (t) => {
  const db = await startDatabases(t, 'sesame')
  db.sql('CREATE TABLE readings (topic text, temp float, order_no_ text, name text, value float)')
  const broker = await Broker.start()
  const browser = await launch()
  t.after(() => browser.close().then(() => broker.stop()))
  broker.addOperator()
  const device = await broker.connect('plc')
  const publish = () => Promise.all(Object.entries(messages).map((m) => device.publishAsync(...m, { qos: 1, retain: true })))
  await publish()
  const page = await openPage(browser)
  const click = (name) => page.getByRole('button', { name, exact: true }).last().click()
  const field = (name) => page.getByLabel(name, { exact: true }).last()
  const expect = (button, text) => click(button).then(() => page.getByText(text).first().waitFor())
  const connector = async (product, url) => {
    await click('New connector')
    await field('Name').fill(product)
    await field('Product').selectOption(product)
    await field('URL').fill(url)
  }
  await login(page, broker)
  await page.goto(broker.url + '#/flows')

  await connector('PostgreSQL', db.postgres)
  await expect('Add', "Add 'flow_allow_hosts 127.0.0.1'")
  await shoot(page, 'connector')
  await appendFile(broker.configuration, 'flow_allow_hosts 127.0.0.1\n')
  broker.command(['reload'])
  await expect('Test', 'authentication failed')
  await field('Password').fill('sesame')
  await expect('Test', 'Connected and logged in')
  await click('Add')
  await expect('Replace', 'enter them again: password')
  assert.equal(await field('URL').inputValue(), db.postgres)
  await click('Cancel')
  await connector('InfluxDB', db.influx + '/write?db=typo')
  await expect('Test', 'database not found')
  await field('URL').fill(db.influx + '/write?db=plant')
  await expect('Test', 'Connected and logged in')
  await click('Add')
  await page.getByRole('dialog').waitFor({ state: 'detached' })

  for (const [i, topic] of Object.keys(messages).entries()) {
    await page.goto(broker.url + '#/topics?topic=' + encodeURIComponent(topic))
    await page.getByRole('link', { name: 'Create flow' }).click()
    await field('Name').fill('flow' + i)
    await field('Target').selectOption('PostgreSQL')
    await click('Add an action')
    await field('Target').selectOption('InfluxDB')
    await page.getByRole('link', { name: 'Overview' }).click()
    await click('Cancel') // it warns of the changes
    await click('Save')
    await shoot(page, 'draft' + i)
    await expect('Pause', 'paused')
  }
  await publish()
  await page.getByText(/^lag /).first().waitFor()
  assert.equal(db.sql('SELECT count(*) FROM readings'), '0')
  await expect('Resume', 'running')
  await page.request.post(broker.url + 'api/v1/flows/flow0/resume')
  await until('the rows', () => db.sql('SELECT temp, order_no_, name, value FROM readings ORDER BY topic') === '21.5|a b||\n||rpm|42')
  await until('the points', async () => {
    const found = await db.influxQL('SELECT temp, order_no_, "name", value FROM readings')
    return found.includes('21.5,"a b"') && found.includes('"rpm",42')
  })
  assert.deepEqual(page.troubles, [])
})
