import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { flawsOf, launch, login, openPage, shoot } from './browser.mjs'

test('what the remote broker has refused is listed, retried and deleted', async (t) => {
  const hub = await Broker.start('acl_file FOLDER/acl', { acl: 'topic read #\n' })
  const edge = await Broker.start(
    `connection hub\naddress 127.0.0.1:${hub.port}\nnotifications false\ntopic sensors/# out`,
  )
  const browser = await launch()
  t.after(() => browser.close().then(() => Promise.all([edge.stop(), hub.stop()])))
  edge.addOperator()
  const arrived = []
  const center = await hub.connect('center')
  center.on('message', (topic) => arrived.push(topic))
  await center.subscribeAsync('sensors/#', { qos: 1 })
  const sensor = await edge.connect('sensor')
  for (const name of ['hall', 'oven', 'private']) {
    await sensor.publishAsync(`sensors/${name}`, '21.5', { qos: 1 })
  }

  const page = await openPage(browser, { bypassCSP: true })
  const row = (text) => page.getByRole('row').filter({ hasText: text })
  await login(page, edge)
  await page.goto(`${edge.url}#/problems`)
  await row('it has dead letters').getByRole('link', { name: 'hub', exact: true }).click()
  await row('sensors/private').getByText('not authorized').waitFor()
  for (const width of [390, 1360]) {
    await page.setViewportSize({ width, height: 800 })
    assert.deepEqual(await flawsOf(page, 'bridge-letters'), [])
  }
  await shoot(page, 'bridge-letters')

  await writeFile(join(hub.folder, 'acl'), 'topic read #\ntopic sensors/hall\ntopic sensors/oven\n')
  hub.command(['reload'])
  await row('sensors/oven').getByRole('button', { name: 'Retry' }).click()
  await row('sensors/oven').waitFor({ state: 'detached' })
  await page.getByRole('button', { name: 'Retry all' }).click()
  await page.getByText('Retried: 2').waitFor()
  await until('the retried messages', () => arrived.length === 2)
  assert.deepEqual(arrived, ['sensors/oven', 'sensors/hall'])

  await until('the second refusal', () => /"dead_letters":1,/.test(edge.command(['bridge', 'list', '--json'])))
  await page.reload()
  await page.getByRole('button', { name: 'Delete all' }).click()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete' }).click()
  await page.getByText('Dead letters of hub').waitFor({ state: 'detached' })
  assert.deepEqual(page.troubles, [])
})
