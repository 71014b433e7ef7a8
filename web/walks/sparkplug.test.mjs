import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Broker } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'

for (const aware of [false, true]) {
  test(`Topics resolves aliases with a ${aware ? 'retained' : 'live'} birth`, async (t) => {
    const broker = await Broker.start(aware ? 'plugin mosquitto_sparkplug_aware.so' : '')
    const browser = await launch()
    const edge = await broker.connect('edge')
    const send = (type, hex) => edge.publish(`spBv1.0/plant/${type}/line1`, Buffer.from(hex, 'hex'))
    const timer = setInterval(() => send('NDATA', '12041007502a'), 200) // alias 7 is 42
    t.after(async () => {
      clearInterval(timer)
      await browser.close()
      await broker.stop()
    })
    broker.addOperator()
    const page = await openPage(browser)
    await login(page, broker)
    await page.goto(broker.url + '#/topics?topic=spBv1.0/plant/NDATA/line1')
    await page.getByText('"alias 7"').waitFor()
    await page.getByText('No birth is known').waitFor()
    await shoot(page, 'no-birth')
    send('NBIRTH', '12090a0372706d10072003') // rpm has the alias 7
    await page.getByText('"rpm"').waitFor()
    await page.reload()
    await page.getByText(aware ? '"rpm"' : 'No birth is known').waitFor()
    assert.deepEqual(page.troubles, [])
  })
}
