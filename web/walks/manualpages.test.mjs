import assert from 'node:assert/strict'
import { readdir } from 'node:fs/promises'
import { after, before, test } from 'node:test'
import { Broker } from './broker.mjs'
import { launch, openPage } from './browser.mjs'

let broker, browser

before(async () => {
  broker = await Broker.start('')
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('the address of a moved section leads to its new page', async () => {
  const page = await openPage(browser)
  await page.goto(`${broker.url}manual/flows.md#escaping`, { waitUntil: 'commit' })
  await page.waitForURL('**/manual/flows-sql.md#escaping')
  assert.equal(await page.locator(':target').innerText(), 'Escaping')
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})

test('on a phone, the menu opens anywhere on a page and closes after a choice', async () => {
  const page = await openPage(browser, { viewport: { width: 390, height: 800 } })
  await page.goto(`${broker.url}manual/unio.conf.md#the-log`)
  await page.getByRole('button', { name: 'Menu' }).click()
  await page.getByRole('navigation').getByRole('link', { name: 'Syntax' }).click()
  await page.getByRole('navigation').waitFor({ state: 'hidden' })
  assert.equal(await page.locator(':target').innerText(), 'Syntax')
  await page.context().close()
})

test('no table of the manual is clipped at 1,280 px', async () => {
  const page = await openPage(browser, { viewport: { width: 1280, height: 800 } })
  const files = await readdir(new URL('../../docs', import.meta.url), { recursive: true })
  const names = files.filter((name) => /^(guides\/|benchmarks\/)?[^/]+\.md$/.test(name))
  assert.ok(names.length > 50)
  const clipped = []
  for (const name of names) {
    await page.goto(`${broker.url}manual/${name}`)
    const hidden = await page.locator('table').evaluateAll((all) => all.map((t) => t.scrollWidth - t.clientWidth))
    clipped.push(...hidden.filter((width) => width > 0).map((width) => `${name}: ${width} px`))
  }
  assert.deepEqual(clipped, [])
  await page.context().close()
})
