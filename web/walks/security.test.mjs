import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'

let broker, browser

before(async () => {
  broker = await Broker.start('plugin mosquitto_dynamic_security.so\nplugin_opt_config_file FOLDER/security.json')
  broker.addOperator()
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('a role gets a rule and a client, and the client may do what it says', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/access?part=roles')
  await page.getByRole('button', { name: 'New role' }).click()
  await page.getByLabel('Name').fill('lamps')
  await page.keyboard.press('Enter')
  const role = page.locator('section', { has: page.getByRole('heading', { name: 'lamps' }) })
  await role.getByRole('button', { name: 'New rule' }).click()
  await page.getByLabel('Topic filter').fill('home/%u/#')
  await page.keyboard.press('Enter')
  await role.getByText('home/%u/#').waitFor()

  await page.getByRole('link', { name: 'Dynamic clients' }).click()
  await page.getByRole('button', { name: 'New client' }).click()
  await page.getByLabel('Username').fill('ann')
  await page.getByLabel('Password').fill('secret')
  await page.keyboard.press('Enter')
  const ann = page.getByRole('row', { name: /^ann/ })
  await ann.getByRole('button', { name: 'Add a role' }).click()
  await ann.getByRole('combobox').selectOption('lamps')
  await ann.getByRole('button', { name: 'lamps' }).waitFor()

  await page.getByRole('link', { name: 'Simulate' }).click()
  await page.getByLabel('User').fill('ann')
  await page.getByLabel('Topic').fill('home/ann/lamp')
  await page.keyboard.press('Enter')
  await page.getByRole('link', { name: /role lamps/ }).waitFor()
  await page.getByLabel('Topic').fill('home/bob/lamp')
  await page.keyboard.press('Enter')
  await page.getByText('Denied').first().waitFor()

  const client = await broker.connect('ann-1', { username: 'ann', password: 'secret' })
  await client.publishAsync('home/ann/lamp', 'on', { qos: 1 })
  await assert.rejects(client.publishAsync('home/bob/lamp', 'on', { qos: 1 }))
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
