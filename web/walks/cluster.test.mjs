import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker, freePort } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'

const machines = []
let browser

before(async () => {
  const seed = await freePort()
  for (const port of [seed, await freePort(), await freePort()]) {
    machines.push(
      await Broker.start(`
persistence true
persistence_location FOLDER/
listener ${await freePort()} 127.0.0.1
tenant_from user:@
cluster_name walk
cluster_listener ${port} 127.0.0.1
${port === seed ? '' : `cluster_seed 127.0.0.1:${seed}`}
`),
    )
  }
  machines[0].addOperator()
  browser = await launch()
})
after(async () => {
  await browser?.close()
  for (const m of machines) {
    await m.stop()
  }
})

test('the console of one machine shows and changes all, and names a lost one', async () => {
  const [here, there, lost] = machines
  // a client without a stored session is served by the machine that it connects to
  const visiting = { properties: { sessionExpiryInterval: 0 }, reconnectPeriod: 0 }
  await here.connect('lamp-near', visiting)
  await lost.connect('lamp-lost', visiting)
  const far = await there.connect('lamp-far', visiting)
  const page = await openPage(browser)
  await login(page, here)
  const each = page.getByRole('region', { name: 'Nodes' })
  await each.getByRole('row').nth(3).waitFor()

  await page.getByRole('link', { name: 'Clients' }).first().click()
  for (const id of ['lamp-near', 'lamp-lost', 'lamp-far']) {
    await page.getByRole('row', { name: new RegExp(id) }).waitFor()
  }
  assert.equal(await page.getByLabel('Node').locator('option').count(), 4)
  await page.getByRole('row', { name: /lamp-far/ }).click()
  const told = new Promise((done) => far.once('disconnect', done))
  await page.getByRole('button', { name: 'Disconnect' }).click()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Disconnect' }).click()
  assert.equal((await told).reasonCode, 0x98)

  here.command(['tenant', 'add', 'acme'])
  here.command(['admin', 'user', 'add', 'ann@acme', '--role', 'admin', '--tenant', 'acme'], here.password + '\n')
  const ofTenant = await openPage(browser)
  await ofTenant.goto(here.url + '#/clients')
  await ofTenant.getByLabel('Name').fill('ann@acme')
  await ofTenant.getByLabel('Password').fill(here.password)
  await ofTenant.getByRole('button', { name: 'Log in' }).click()
  await ofTenant.getByRole('heading', { name: 'Clients' }).waitFor()
  assert.equal(await ofTenant.getByText('not responding').count(), 0)

  await lost.halt('SIGKILL')
  await ofTenant.getByRole('banner').getByText('A node is not responding').waitFor()
  await ofTenant.getByText('Some clients may be missing').waitFor()
  assert.doesNotMatch(await ofTenant.locator('body').innerText(), /\(hidden\)/)
  await shoot(ofTenant, 'tenant-node-down')
  await ofTenant.context().close()
  await page.getByRole('banner').getByRole('status').filter({ hasText: 'Not responding' }).waitFor()
  await page.goto(here.url + '#/clients')
  await page.getByRole('row', { name: /lamp-near/ }).waitFor()
  await page.goto(here.url + '#/')
  await each.getByText('not responding').waitFor()
  const rate = page.getByRole('figure', { name: 'Message rate', exact: true })
  await rate.getByText(/The share of the node .+ is missing/).waitFor()
  await page.getByRole('button', { name: '7 d', exact: true }).click()
  const connected = page.getByRole('figure', { name: 'Connected clients', exact: true })
  await connected.filter({ hasText: /connected [\d.]*[1-9].*Average over 15 min\. The share of the node/ }).waitFor()
  await page.goto(here.url + '#/nodes')
  await page.getByText('is lost').waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
