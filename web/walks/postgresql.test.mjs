// Follows docs/guides/postgresql.md. With SHOTS, it also takes the guide's pictures, postgresql-*.png.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { cp, readFile, rename, rm } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { test } from 'node:test'
import { Broker, freePort, program, until } from './broker.mjs'
import { flawsOf, launch, openPage, shoot } from './browser.mjs'
import { startPostgres } from './databases.mjs'

const user = { username: 'device', password: 'secret' }
// The birth declares the Int32 temperature with the alias 1, and the Boolean running with the alias 2.
const birth = Buffer.from('12110a0b74656d706572617475726510012003' + '120d0a0772756e6e696e671002200b', 'hex')
const data = Buffer.from('1208100150fbffffff0f' + '120410027000', 'hex') // -5 and false
const rebirth = Buffer.concat([
  Buffer.from('0a14', 'hex'),
  Buffer.from('Node Control/Rebirth'),
  Buffer.from('200b7001', 'hex'),
])
const topic = 'spBv1.0/plant/NDATA/press'

test('a generated flow brings each Sparkplug message into PostgreSQL once', async (t) => {
  const broker = await Broker.blank()
  execFileSync(
    program,
    [
      'init',
      '--dir',
      broker.folder,
      '--user',
      user.username,
      '--lan=false',
      '--flow-allow-hosts',
      '127.0.0.1',
      '--port',
      broker.port,
      '--tls-port',
      await freePort(),
      '--console-port',
      broker.adminPort,
    ],
    { input: user.password },
  )
  const db = await startPostgres(t, 'sesame', join(broker.folder, 'certs'))
  await broker.run()
  const browser = await launch()
  t.after(() => browser.close().then(() => broker.stop()))

  // askBroker uses the socket of the admin API, which needs no login.
  const askBroker = async (path) => {
    const [answer] = await once(
      get({ socketPath: join(broker.folder, 'admin.sock'), path: '/api/v1/' + path, agent: false }),
      'response',
    )
    return json(answer)
  }
  const edge = await broker.connect('press', user)
  let rebirths = 0
  edge.on('message', (_, command) => {
    if (command.includes(rebirth)) {
      edge.publish('spBv1.0/plant/NBIRTH/press', birth)
      rebirths++
    }
  })
  await edge.subscribeAsync('spBv1.0/plant/NCMD/press')
  edge.publish('spBv1.0/plant/NBIRTH/press', birth) // long before anybody thinks of a flow
  // send publishes at QoS 0, and returns when the broker has read all that the edge node has sent.
  const send = async (count) => {
    Array.from({ length: count }, () => edge.publish(topic, data))
    await edge.publishAsync('done', '', { qos: 1 })
  }

  const page = await openPage(browser, { bypassCSP: true, viewport: { width: 1200, height: 1500 } })
  const click = (name) => page.getByRole('button', { name, exact: true }).last().click()
  const field = (name) => page.getByLabel(name, { exact: true }).last()
  const expect = (button, text) => click(button).then(() => page.getByText(text).first().waitFor())
  const panel = (title) => page.locator('.panel', { has: page.getByRole('heading', { name: title, exact: true }) })
  const picture = (name, part) =>
    process.env.SHOTS && part.screenshot({ path: join(process.env.SHOTS, `postgresql-${name}.png`) })
  await page.goto(broker.command(['console']).trim())
  await page.getByLabel('Password').fill(broker.password)
  await click('Create and log in')
  await page.getByRole('link', { name: 'Overview' }).waitFor()

  await page.goto(broker.url + '#/flows')
  await click('New connector')
  await field('Name').fill('db')
  await field('Product').selectOption('PostgreSQL')
  await field('URL').fill(db.postgres)
  await field('Password').fill('sesame')
  await field('Require TLS').selectOption('yes')
  await expect('Test', 'is not from a trusted CA')
  await field('CA certificate').fill(await readFile(join(broker.folder, 'certs/ca.crt'), 'utf8'))
  await expect('Test', 'Connected and logged in')
  await picture('connector', page.getByRole('dialog'))
  await click('Add')
  await page.getByRole('dialog').waitFor({ state: 'detached' })

  await page.goto(broker.url + '#/topics?topic=' + topic)
  const create = page.getByRole('link', { name: 'Create flow' })
  await until('a message on the page', () => send(1).then(() => create.isVisible()), 60_000)
  await create.click()
  await page.getByText('The broker does not know the birth').waitFor()
  assert.doesNotMatch(await panel('Dry run').innerText(), /passed|4294967291/)
  await picture('birth', panel('Dry run'))
  await expect('Request a rebirth', 'The request was sent')
  await until('the rebirth', () => rebirths === 1)
  await send(0)
  await expect('Test with sample', '"name":"temperature","value":-5')
  await page.getByText('"name":"running","bool_value":false').waitFor()

  await field('Name').fill('press')
  await field('Target').selectOption('db')
  await expect('Create table', 'The table was created')
  await field('INSERT statement').scrollIntoViewIfNeeded() // The editor draws only what is in view.
  await field('INSERT statement').getByText('INSERT').waitFor()
  await picture('action', page.getByRole('group', { name: /^Action 1/ }))
  await page.getByLabel('Request a rebirth from the edge node').uncheck() // the flow starts with the birth of the dry run
  await field('INSERT statement').press('Control+End')
  await page.keyboard.insertText(' -- edited')
  assert.deepEqual(await flawsOf(page, 'desk'), [])
  await page.setViewportSize({ width: 390, height: 800 })
  assert.deepEqual(await flawsOf(page, 'phone'), [])
  await shoot(page, 'generated-flow')
  await page.setViewportSize({ width: 1200, height: 800 })
  await expect('Save', 'Live trace')
  assert.match((await askBroker('flows/press')).actions[0].statement, /DO NOTHING -- edited/)

  const rows = () =>
    db.sql(`SELECT name, value, bool_value, count(*) FROM sparkplug_metrics
    WHERE time > now() - interval '1 hour' GROUP BY 1, 2, 3 ORDER BY 1`)
  const rowsOf = (messages) => `running||f|${messages}\ntemperature|-5||${messages}`
  const hasSent = (messages) =>
    until(
      `${messages} sent messages`,
      async () => {
        const {
          items: [flow],
        } = await askBroker('flows')
        assert.equal(flow.dead_letters, 0)
        return flow.actions[0].sent === messages && flow.actions[0].queue === 0
      },
      90_000,
    )
  await send(1)
  await hasSent(1)
  assert.equal(rows(), rowsOf(1))

  // The database is down, and the broker restarts while it has queued messages of QoS 0.
  await db.stop()
  await send(201)
  await page.getByRole('region', { name: 'Actions of press' }).getByRole('cell', { name: /^201/ }).waitFor()
  await page.getByText('retrying', { exact: true }).first().waitFor()
  await picture('queue', panel('Status'))
  await broker.halt()
  const store = join(broker.folder, 'data')
  await cp(store, store + '.copy', { recursive: true, filter: (name) => !name.endsWith('.sock') })
  await db.resume()
  await broker.run()
  await hasSent(201)
  assert.equal(rows(), rowsOf(202))

  // With the earlier store, the broker sends all these messages a second time.
  await broker.halt()
  await rm(store, { recursive: true })
  await rename(store + '.copy', store)
  await broker.run()
  await hasSent(201)
  assert.equal(rows(), rowsOf(202))
  assert.equal(rebirths, 1)
  assert.deepEqual(page.troubles, [])
})
