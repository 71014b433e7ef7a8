import assert from 'node:assert/strict'
import { appendFile } from 'node:fs/promises'
import { test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'
import { startDatabases } from './databases.mjs'

const messages = {
  "plant/ann's oven": '{"Temp": 21.5, "order": {"no.": "a b"}, "open": false, "id": [7]}',
  'spBv1.0/plant/NDATA/line1': Buffer.from(
    '12090a0372706d2003502a' + '12080a026f6e200b7001' + '120d0a046d6f6465200c7a03612022',
    'hex', // rpm is 42, on is true, and mode is a text
  ),
}

test('JSON and Sparkplug get into PostgreSQL and InfluxDB by the console alone', async (t) => {
  const db = await startDatabases(t, 'sesame')
  const broker = await Broker.start()
  const browser = await launch()
  t.after(() => browser.close().then(() => broker.stop()))
  broker.addOperator()
  const device = await broker.connect('plc')
  const publish = () =>
    Promise.all(Object.entries(messages).map((m) => device.publishAsync(...m, { qos: 1, retain: true })))
  await publish()
  const commands = []
  device.on('message', (topic) => commands.push(topic))
  await device.subscribeAsync('spBv1.0/+/NCMD/#')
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
  await expect('Test', 'the database reports: password authentication failed')
  assert.doesNotMatch(await page.getByRole('alert').innerText(), /SQLSTATE/)
  await shoot(page, 'connector-failed')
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
    await expect('Create table', 'The table was created')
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
  assert.equal(db.sql('SELECT count(*) FROM sparkplug_metrics'), '0')
  await expect('Resume', 'running')
  await page.request.post(broker.url + 'api/v1/flows/flow0/resume')
  await until(
    'the rows',
    () =>
      db.sql('SELECT temp, order_no_, open, id_ FROM plant_ann_s_oven') === '21.5|a b|f|[7]' &&
      db.sql('SELECT name, value, bool_value, text_value FROM sparkplug_metrics ORDER BY name') ===
        'mode|||a "\non||t|\nrpm|42||',
  )
  await until('the points', async () => {
    const found = await db.influxQL(
      'SELECT temp, order_no_, "open", "name", value, bool_value, text_value FROM readings',
    )
    return ['21.5,"a b",false', '"rpm",42', '"on",null,true', '"mode",null,null,"a \\""'].every((point) =>
      found.includes(point),
    )
  })

  // A payload of another shape is kept, and a row that violates another constraint than the id's is a dead letter.
  const [oven] = Object.keys(messages)
  for (const payload of ['[1,2]', '42', '{"other":1}']) {
    await device.publishAsync(oven, payload, { qos: 1 })
  }
  await until(
    'the unmatched payloads',
    () =>
      db.sql(`SELECT string_agg(unmatched_payload, ' ' ORDER BY length(unmatched_payload)) FROM plant_ann_s_oven`) ===
      '42 [1,2] {"other":1}',
  )
  db.sql('CREATE UNIQUE INDEX ON plant_ann_s_oven (temp)')
  await device.publishAsync(oven, messages[oven], { qos: 1 })
  await until('the dead letter', async () => {
    const letters = await page.request.get(broker.url + 'api/v1/flows/flow0/dead-letters')
    return (await letters.text()).includes('violates unique constraint')
  })
  assert.deepEqual(commands, ['spBv1.0/plant/NCMD/line1']) // the rebirth that saving has requested
  assert.deepEqual(page.troubles, [])
})
