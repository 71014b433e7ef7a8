import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'

const rules = 'topic readwrite home/#\ntopic deny home/safe\n'
let broker, browser

before(async () => {
  broker = await Broker.start('acl_file FOLDER/acl\npassword_file FOLDER/passwords', { acl: rules, passwords: '' })
  broker.addOperator()
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('a denial is explained, the rule is changed, and then it is allowed', async () => {
  const sensor = await broker.connect('safe-sensor')
  await sensor.publishAsync('home/safe', 'open', { qos: 1 }).catch(() => undefined)
  const page = await openPage(browser)
  await login(page, broker)
  await page.getByRole('link', { name: 'Why?' }).first().click()
  await page.getByText('topic deny home/safe').waitFor()
  await page.getByRole('link', { name: /acl, line 2/ }).click()
  await page.locator('.decides').getByText('topic deny home/safe').waitFor()

  await writeFile(join(broker.folder, 'acl'), rules.replace(' deny', ''))
  await page.goto(broker.url + '#/settings')
  await page.getByRole('button', { name: 'Reload' }).click()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Reload' }).click()
  await page.getByText(/configuration was reloaded/).waitFor()
  await page.goto(broker.url + '#/access?part=simulate&action=publish&topic=home/safe')
  await page.getByText('Allowed').first().waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a user gets a password, connects in the browser, and is deleted', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/access')
  await page.getByRole('button', { name: 'New user' }).click()
  await page.getByLabel('Username').fill('ann')
  await page.getByLabel('Password').fill('a secret of ann')
  await page.getByRole('button', { name: 'Create' }).click()
  await page.getByRole('cell', { name: 'ann', exact: true }).waitFor()
  assert.match(await readFile(join(broker.folder, 'passwords'), 'utf8'), /^ann:\$/)

  await page.goto(broker.url + '#/mqtt')
  await page.getByLabel('Client id').fill('browser')
  await page.getByLabel('User').fill('ann')
  await page.getByLabel('Password').fill('wrong')
  await page.getByRole('button', { name: 'Connect' }).click()
  await page.getByRole('alert').waitFor()
  await page.getByLabel('Client id').fill('browser')
  await page.getByLabel('User').fill('ann')
  await page.getByLabel('Password').fill('a secret of ann')
  await page.getByRole('button', { name: 'Connect' }).click()
  await page.getByText('connected as browser').waitFor()
  await page.getByRole('button', { name: 'Disconnect' }).click()

  await page.goto(broker.url + '#/access')
  await page.getByRole('row', { name: /ann/ }).getByRole('button', { name: 'Delete' }).click()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Delete' }).click()
  await page.getByText('No users', { exact: true }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a client is traced, and Wireshark can read the file', async () => {
  const sensor = await broker.connect('traced')
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/traces?client=traced')
  await page.getByRole('button', { name: 'Start' }).click()
  await sensor.publishAsync('home/door', 'open', { qos: 1 })
  await page
    .getByRole('row', { name: /PUBLISH/ })
    .first()
    .waitFor()
  const download = page.waitForEvent('download')
  await page.getByRole('link', { name: 'Wireshark' }).first().click()
  const file = await readFile(await (await download).path())
  assert.equal(file.readUInt32LE(0), 0x0a0d0d0a) // a section header of pcap-ng
  assert.ok(file.includes('home/door'))
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a viewer sees no payloads, and cannot act', async () => {
  broker.addOperator('guest', 'viewer')
  const page = await openPage(browser)
  await login(page, { ...broker, name: 'guest', password: broker.password, url: broker.url })
  assert.equal(await page.getByRole('link', { name: 'Access' }).count(), 0)
  const sensor = await broker.connect('door-sensor')
  await page.goto(broker.url + '#/clients/client?id=door-sensor')
  assert.ok(await page.getByRole('button', { name: 'Disconnect' }).isDisabled())
  await page.goto(broker.url + '#/topics?topic=home/door')
  await page.getByText('Waiting for a message').waitFor()
  await until('a message on the page', async () => {
    await sensor.publishAsync('home/door', 'a secret', { qos: 1 })
    return page.getByText('Viewing payloads requires the operator role').isVisible()
  })
  assert.equal(await page.getByText('a secret').count(), 0)
  await page.context().close()
})

test('a user is found by a part of the name, and what is off has no tab', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  const hash = '$7$101$' + 'A'.repeat(16) + '$' + 'A'.repeat(86) + '=='
  const lines = Array.from({ length: 301 }, (_, i) => `Sensor-${i}:${hash}\n`)
  await writeFile(join(broker.folder, 'passwords'), lines.join(''))
  broker.command(['reload'])
  await page.goto(broker.url + '#/access')
  await page.getByLabel('Search users').fill('sensor-217')
  await until('one row', async () => (await page.locator('tbody tr').count()) === 1)
  await page.getByRole('cell', { name: 'Sensor-217' }).waitFor()
  const tabs = await page.locator('.tabs a').allInnerTexts()
  assert.deepEqual(tabs, ['Users', 'Rules', 'Simulate', 'Bans', 'Operators', 'API keys'])
  await page.goto(broker.url + '#/access?part=groups')
  await page.getByText('Dynamic security is disabled').waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
