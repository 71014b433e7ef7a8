import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openFeature, openPage, shoot } from './browser.mjs'

test('an operator makes a flow, tries it, and sends its dead letter again', async (t) => {
  const got = []
  let status = 422
  const target = createServer(async (from, to) => {
    got.push(`${status} ${await text(from)}`)
    to.writeHead(status).end('no such column')
  })
  await new Promise((done) => target.listen(0, '127.0.0.1', done))
  const broker = await Broker.start('flow_allow_hosts 127.0.0.1')
  const browser = await launch()
  const device = await broker.connect('oven')
  const cold = setInterval(() => device.publish('plant/1', '{"temp": 20}'), 50)
  t.after(async () => {
    clearInterval(cold)
    await browser.close()
    await broker.stop()
    target.close()
  })
  broker.addOperator()
  const page = await openPage(browser)
  const click = (name) => page.getByRole('button', { name, exact: true }).click()
  const field = (name) => page.getByLabel(name, { exact: true })
  const shot = (name) => process.env.SHOTS && page.screenshot({ path: `${process.env.SHOTS}/${name}.png` })
  await login(page, broker)
  await openFeature(page, 'Flows')
  await click('New connector')
  await field('Name').fill('web')
  await field('URL').fill(`http://127.0.0.1:${target.address().port}`)
  await click('Add')

  await page.getByRole('link', { name: 'New flow' }).click()
  await field('Name').fill('hot')
  await click('Test with live messages')
  await page.getByText('Filtered out by WHERE').first().waitFor()
  await field('Statement').press('Control+a')
  await page.keyboard.type('SELECT upp')
  await page.getByRole('option', { name: /upper/ }).waitFor()
  await shot('flow-completion')
  await page.keyboard.press('Tab')
  await page.keyboard.type('clientid) AS id FROM "plant/#" WHERE payload.temp > 30')
  await page.keyboard.press('Home')
  await page.keyboard.press('Control+End')
  await page.keyboard.insertText(' AND (1 oops)')
  await field('Statement').blur()
  await page.locator('.mistake', { hasText: 'oops' }).waitFor()
  assert.equal(await page.locator('.cm-matchingBracket').count(), 2)
  await shoot(page, 'flow-mistake')
  await field('Statement').press('Control+z')
  await click('Test with sample')
  await page.getByText('{"id":"EXAMPLE"}').waitFor()
  await field('Target').selectOption('web')
  await click('Save')
  await page.getByRole('heading', { name: 'Status' }).waitFor()

  await device.publishAsync('plant/1', '{"temp": 35}', { qos: 1 })
  await page.getByRole('region', { name: 'Dead letters' }).getByText('no such column').waitFor()
  await page.getByRole('region', { name: 'Causes' }).getByText('no such column').waitFor()
  await shot('flow-letters')
  status = 200
  await click('Retry all')
  await until('the second attempt', () => got.length === 2)
  assert.deepEqual(got, ['422 {"id":"OVEN"}', '200 {"id":"OVEN"}'])
  await until('figures that add up', async () => {
    const cells = await page.getByRole('region', { name: 'Actions of hot' }).locator('td').allTextContents()
    const [total, filtered, ...rest] = cells.slice(2, 8).map((c) => parseInt(c.replace(',', '')))
    return rest.join() === '1,0,1,0' && total === filtered + 2
  })
  await click('Delete flow')
  await click('Delete')
  await page.getByText('No flows').waitFor()
  assert.deepEqual(page.troubles, [])
})
