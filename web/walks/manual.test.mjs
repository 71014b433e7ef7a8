import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker } from './broker.mjs'
import { flawsOf, launch, login, openFeature, openPage, shoot } from './browser.mjs'

let broker, browser

before(async () => {
  broker = await Broker.start('')
  broker.addOperator()
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('a page of the console leads to its manual, whose search finds an option', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await openFeature(page, 'Bridges')
  await page.getByRole('heading', { level: 1, name: 'Bridges' }).waitFor()
  const opened = page.context().waitForEvent('page')
  await page.getByRole('link', { name: 'Manual' }).click()
  const manual = await opened
  await manual.getByRole('heading', { level: 1, name: 'Bridges' }).waitFor()
  await manual.getByRole('searchbox').fill('max_queued_messages')
  await manual.keyboard.press('Enter')
  await manual.locator('article a').first().click()
  await manual.waitForURL('**/manual/unio.conf.md#max_queued_messages')
  assert.match(await manual.locator('h4:target + p').innerText(), /while there is room/)
  await page.context().close()
})

for (const [device, colorScheme, width] of [
  ['desk', 'light', 1360],
  ['phone', 'dark', 390],
]) {
  test(`the manual needs no login and no other host: ${device}`, async () => {
    const page = await openPage(browser, { colorScheme, viewport: { width, height: 800 }, bypassCSP: true })
    page.on('request', (request) => assert.ok(request.url().startsWith(broker.url), request.url()))
    for (const [name, path] of Object.entries({
      concepts: 'concepts.md',
      search: 'search?q=dead+letter',
      guide: 'guides/backup.md',
    })) {
      await page.goto(`${broker.url}manual/${path}`)
      assert.ok(await page.locator('img').evaluateAll((all) => all.every((image) => image.naturalWidth > 0)))
      assert.deepEqual(await flawsOf(page, name), [])
      if (device === 'desk') {
        await shoot(page, `manual-${name}`)
      }
    }
    assert.deepEqual(page.troubles, [])
    await page.context().close()
  })
}

test('Ctrl K finds a task, and a section of the manual', async () => {
  const page = await openPage(browser)
  await login(page, broker)
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox').fill('add a user')
  await page
    .getByRole('option', { name: /manual$/ })
    .first()
    .waitFor()
  await shoot(page, 'palette')
  await page.getByRole('option', { name: 'Add a device task' }).waitFor()
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'Add a device' }).waitFor()

  await page.keyboard.press('Control+k')
  await page.getByRole('combobox').fill('max_queued_messages')
  const opened = page.context().waitForEvent('page')
  await page
    .getByRole('option', { name: /: max_queued_messages.* manual$/ })
    .first()
    .click()
  await (await opened).waitForURL('**/manual/unio.conf.md#max_queued_messages')
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
