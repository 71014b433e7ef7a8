import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker, freePort } from './broker.mjs'
import { call, launch, login, openFeature, openPage, shoot } from './browser.mjs'

let broker, browser, port

before(async () => {
  port = await freePort()
  broker = await Broker.start(`things true\nlistener ${port} 127.0.0.1\ntenant_from user:@`)
  broker.addOperator()
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

/** @param {import('playwright-core').Page} page @param {string} title @param {Record<string, string>} fields */
async function submit(page, title, fields) {
  await page.getByRole('button', { name: title }).click()
  const dialog = page.getByRole('dialog')
  for (const [label, value] of Object.entries(fields)) {
    await dialog.getByLabel(label, { exact: true }).fill(value)
  }
  await dialog.locator('[type=submit]').click()
  await dialog.waitFor({ state: 'detached' })
}

test('an admin creates tenants, and the admin of one finds nothing of the other', async () => {
  const root = await openPage(browser)
  await login(root, broker)
  await openFeature(root, 'Tenants')
  for (const tenant of ['acme', 'zebra']) {
    await root.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Tenants' }).click()
    await submit(root, 'New tenant', { Name: tenant })
    await root.getByRole('link', { name: tenant }).click()
    await submit(root, 'New user', { Name: tenant + '-user', Password: 'secret' })
    const client = await broker.connect('sensor', { port, username: `${tenant}-user@${tenant}`, password: 'secret' })
    await client.subscribeAsync(tenant + '-filter')
    await client.publishAsync(tenant + '-topic', tenant, { qos: 1, retain: true })
    for (const name of ['sensor', tenant + '-thing']) {
      await call(root, `things?tenant=${tenant}`, { name, attributes: { owner: tenant } })
    }
    await call(root, `things/sensor/shadow?tenant=${tenant}`, { state: { desired: { greeting: tenant + '-shadow' } } })
  }
  await root.getByRole('main').getByRole('link', { name: 'Things' }).click()
  await root.getByRole('link', { name: 'zebra-thing' }).waitFor()
  await root.getByRole('link', { name: 'sensor' }).click()
  await root.getByRole('link', { name: 'Client', exact: true }).click()
  await root.getByText('zebra-filter').first().waitFor()
  await root.getByRole('link', { name: 'Thing', exact: true }).click()
  await root.getByText('zebra-shadow').waitFor()
  await root.goto(broker.url + '#/tenants')
  await root.getByRole('link', { name: 'zebra' }).waitFor()
  await shoot(root, 'tenants')
  await root.goto(broker.url + '#/clients')
  await root.getByTitle('zebra', { exact: true }).waitFor()
  await root.goto(broker.url + '#/access?part=operators')
  await submit(root, 'New operator', { Name: 'ann', Tenant: 'acme', Password: broker.password })
  broker.command(['admin', 'user', 'change', 'ann', '--role', 'admin'])

  const page = await openPage(browser)
  await page.goto(broker.url)
  await page.getByLabel('Name').fill('ann')
  await page.getByLabel('Password').fill(broker.password)
  page.on('response', (a) => a.status() >= 400 && page.troubles.push(`${a.status()} ${a.url()}`))
  await page.getByRole('button', { name: 'Log in' }).click()
  await page.getByRole('heading', { name: 'Clients' }).waitFor()
  const menu = page.getByRole('navigation', { name: 'Pages' })
  await menu.getByRole('link', { name: 'More features' }).click()
  await page.getByRole('link', { name: 'Open Flows' }).waitFor()
  assert.deepEqual(await page.getByRole('main').getByRole('heading', { level: 2 }).allInnerTexts(), [
    'Streams',
    'Flows',
  ])
  assert.deepEqual(await menu.getByRole('link').allInnerTexts(), [
    'Clients',
    'Things',
    'Topics',
    'Retained',
    'Subscriptions',
    'Live trace',
    'Tenant',
    'More features',
  ])
  for (const [address, text] of Object.entries({
    'clients?q=sensor': 'acme-user',
    'clients/client?id=sensor': 'acme-filter',
    'topics?topic=acme-topic': 'Retained since',
    retained: 'acme-topic',
    subscriptions: 'acme-filter',
    streams: 'No streams',
    traces: 'No traces',
    flows: 'No flows',
    'flows/flow': 'New flow',
    tenant: 'acme-user',
    'tenant?part=rules': 'As in a rules file',
    'tenant?part=usage': 'Messages in',
    'tenant?part=operators': 'admin of acme',
    'tenant?part=keys': 'No API keys',
    'things?tenant=other': 'acme-thing',
    'things/thing?id=sensor': 'acme-shadow',
    'things?part=jobs': 'No jobs',
    tenants: 'Top talkers',
  })) {
    await page.goto(broker.url + '#/' + address)
    await page.getByRole('main').getByText(text).first().waitFor()
    await page.locator('[aria-busy]').first().waitFor({ state: 'detached' })
    assert.doesNotMatch(await page.content(), /zebra|\$tenant/, address)
  }
  assert.deepEqual(page.troubles, [])

  await root.goto(broker.url + '#/tenants')
  const row = root.getByRole('row', { name: 'zebra' })
  for (const [act, state] of [
    ['Suspend', 'suspended'],
    ['Resume', 'active'],
    ['Delete', ''],
  ]) {
    await row.getByRole('button', { name: act }).click()
    await root.getByRole('alertdialog').getByRole('button', { name: act }).click()
    await (state ? row.getByText(state).waitFor() : row.waitFor({ state: 'detached' }))
  }
  assert.deepEqual(root.troubles, [])
})
