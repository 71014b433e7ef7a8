import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'

let broker, browser

before(async () => {
  broker = await Broker.start()
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('from the setup link to the first device', async () => {
  const page = await openPage(browser)
  const link = /http\S+/.exec(broker.command(['admin', 'setup']))[0]
  await page.goto(link)
  await page.getByLabel('Name').fill(broker.name)
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Create and log in' }).click()
  await page.getByText('No devices connected').waitFor()
  await broker.connect('kitchen-sensor')
  await page.getByRole('link', { name: 'kitchen-sensor' }).waitFor()
  await page.getByText('No devices connected').waitFor({ state: 'detached' })
  assert.deepEqual(page.troubles, [])
  await page.context().close()

  const later = await openPage(browser)
  await later.goto(link)
  await later.getByRole('heading', { name: 'This setup link is no longer valid' }).waitFor()
  await later.getByRole('link', { name: 'Log in' }).click()
  await later.getByRole('button', { name: 'Log in' }).waitFor()
  await later.context().close()
})

test('a wrong password is told, and a session that ends leads to the same page', async () => {
  const page = await openPage(browser)
  await page.goto(broker.url + '#/listeners')
  await page.getByLabel('Name').fill(broker.name)
  await page.getByLabel('Password').fill('something else')
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByText('the name or the password is wrong').waitFor()
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('heading', { name: 'Listeners' }).waitFor()
  await page.context().clearCookies()
  await page.getByRole('button', { name: 'Log in' }).waitFor()
  await page.getByLabel('Name').fill(broker.name)
  await page.getByLabel('Password').fill(broker.password)
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('heading', { name: 'Listeners' }).waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('a restart of the broker is told, and then everything goes on', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await page.getByRole('button', { name: 'Live', exact: true }).waitFor()
  await broker.halt()
  await page.getByRole('button', { name: 'No connection' }).waitFor()
  await broker.run()
  // sessions of operators are in memory, so they log in again
  await page.getByRole('button', { name: 'Log in' }).waitFor()
  await login(page, broker)
  await page.getByRole('button', { name: 'Live', exact: true }).waitFor()
  await page.context().close()
})

test('a hidden tab asks for nothing, and two tabs do not disturb each other', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  const other = await page.context().newPage()
  await other.goto(broker.url + '#/problems?part=events')
  await other.getByRole('button', { name: 'Live', exact: true }).waitFor()
  await page.evaluate(() => {
    Object.defineProperty(document, 'hidden', { get: () => true })
    Object.defineProperty(document, 'visibilityState', { get: () => 'hidden' })
    document.dispatchEvent(new Event('visibilitychange'))
  })
  await page.getByRole('button', { name: 'Connecting' }).waitFor()
  let asked = 0
  page.on('request', () => asked++)
  await broker.connect('late-sensor')
  await other.getByRole('link', { name: 'late-sensor' }).waitFor()
  assert.equal(asked, 0)
  await page.context().close()
})
