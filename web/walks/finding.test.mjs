import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'
import { furnish } from './home.mjs'

let broker, browser, leave

before(async () => {
  broker = await Broker.start('max_queued_messages 200')
  broker.addOperator()
  leave = await furnish(broker)
  browser = await launch()
})
after(async () => {
  leave()
  await browser.close()
  await broker.stop()
})

test('Ctrl K finds a client, a topic and a page', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  const find = async (text, label) => {
    await page.keyboard.press('Control+k')
    await page.getByRole('combobox', { name: 'Search' }).fill(text)
    await page.getByRole('option', { name: label }).waitFor()
    await page.keyboard.press('Enter')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
  }
  await find('tablet', 'old-tablet')
  await page.getByRole('heading', { name: 'old-tablet' }).waitFor()
  await find('chen/TEMP', 'home/kitchen/temp')
  await page.getByRole('heading', { name: 'home/kitchen/temp' }).waitFor()
  await find('sett', 'Settings')
  await page.getByRole('heading', { name: 'Settings' }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('the keyboard leads from the search to a client, which says why it left, and back to its row', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/clients')
  await page.getByRole('button', { name: 'closed without DISCONNECT' }).click()
  const row = page.getByRole('row', { name: /old-tablet/ })
  await until('only one row', async () => (await page.getByRole('grid').getByRole('row').count()) === 2)
  await page.keyboard.press('/')
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: /^Disconnected .* the client closed the connection/ }).waitFor()
  await page.goBack()
  await row.and(page.locator('[data-active]')).waitFor()
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'old-tablet' }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a phone reaches all pages', async () => {
  const page = await openPage(browser, { viewport: { width: 390, height: 700 } })
  await login(page, broker)
  await page.getByRole('navigation', { name: 'Pages' }).getByRole('button', { name: 'More' }).click()
  await page.getByRole('menuitem', { name: 'More features' }).click()
  await page.getByRole('link', { name: 'Open Bridges' }).click()
  await page.getByRole('heading', { level: 1, name: 'Bridges' }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('over a slow network, a page keeps what it has', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/clients')
  await page.getByRole('row', { name: /bath-light/ }).waitFor()
  const network = await page.context().newCDPSession(page)
  await network.send('Network.enable')
  await network.send('Network.emulateNetworkConditions', {
    offline: false,
    latency: 1500,
    downloadThroughput: 20_000,
    uploadThroughput: 20_000,
  })
  await page.getByLabel('Search clients').fill('garage')
  await page
    .locator('.grid-scroll.old')
    .getByRole('row', { name: /bath-light/ })
    .waitFor()
  await page.getByRole('row', { name: /bath-light/ }).waitFor({ state: 'detached' })
  await page
    .locator('.grid-scroll:not(.old)')
    .getByRole('row', { name: /garage-light/ })
    .waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
