import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'

const notAuthorized = 0x87
let broker, browser

before(async () => {
  broker = await Broker.start('persistence true\npersistence_location FOLDER/')
  broker.addOperator()
  browser = await launch()
})
after(async () => {
  await browser.close()
  await broker.stop()
})

// Most devices share a username that nobody checks, one has its own, and the last two have none.
const ids = Array.from({ length: 50 }, (_, i) => `device-${i}`)
const loginOf = (id) => ({ username: id, password: `secret of ${id}` })
const anonymous = ids.slice(48)
const firstLoginOf = (id) => (anonymous.includes(id) ? {} : id === ids[0] ? loginOf(id) : loginOf('home'))

async function connectDevice(id, credentials) {
  const will = { topic: `home/${id}/status`, payload: 'offline', retain: true, qos: 1 }
  const device = await broker.connect(id, { will, ...credentials })
  await device.subscribeAsync(`home/${id}/set`, { qos: 1 })
  return device
}

// live lets each device and the dashboard do its work. It throws if the broker denies anything.
async function live(devices, dashboard) {
  await until('all clients are connected', () => [dashboard, ...devices.values()].every((c) => c.connected))
  const value = String(Math.random())
  const arrived = new Set()
  for (const c of [dashboard, ...devices.values()]) {
    c.on('message', (topic, payload) => String(payload) === value && arrived.add(`${c.options.clientId} ${topic}`))
  }
  await Promise.all(
    [...devices].map(async ([id, device]) => {
      await device.publishAsync(`home/${id}/status`, 'online', { qos: 1, retain: true })
      await device.publishAsync(`home/${id}/temperature`, value, { qos: 1 })
      await dashboard.publishAsync(`home/${id}/set`, value, { qos: 1 })
    }),
  )
  await until('all messages arrive', () =>
    ids.every((id) => arrived.has(`${id} home/${id}/set`) && arrived.has(`dashboard home/${id}/temperature`)),
  )
}

async function eventsOf(page, ...kinds) {
  const answer = await page.request.get(`${broker.url}api/v1/timeline?event=${kinds.join('&event=')}`)
  return (await answer.json()).items.map((e) => `${e.event} ${e.client} ${e.topic ?? ''}`.trim())
}

test('an open broker gets passwords and rules, and only an impostor is denied', async () => {
  const devices = new Map()
  for (const id of ids.slice(0, 25)) {
    // These have their wills and subscriptions before learning begins.
    devices.set(id, await connectDevice(id, firstLoginOf(id)))
  }
  const page = await openPage(browser)
  await login(page, broker)
  await page.goto(broker.url + '#/access?part=rules')
  await page.getByRole('button', { name: 'Learn', exact: true }).click()
  await page.getByText(/Learning until/).waitFor()
  for (const id of ids.slice(25)) {
    devices.set(id, await connectDevice(id, firstLoginOf(id)))
  }
  const dashboard = await broker.connect('dashboard', loginOf('dashboard'))
  await dashboard.subscribeAsync('home/#', { qos: 1 })
  await live(devices, dashboard)

  // The usernames in use come first. A typing error locks nobody out.
  await page.getByText('Devices send 3 usernames that nobody checks').waitFor()
  await page.getByText('2 clients connect without a username').waitFor()
  assert.ok(await page.getByRole('button', { name: 'Create login' }).first().isDisabled())
  assert.equal(await page.getByLabel('Refuse anonymous clients').isChecked(), false)
  await shoot(page, 'learned-logins')
  await page.getByRole('button', { name: 'Enter their passwords' }).click()
  for (const name of ['dashboard', ids[0]]) {
    await page.getByLabel(`Password of ${name}`).fill(loginOf(name).password)
  }
  await page.getByLabel('Password of home').fill('a typing error')
  await page.getByRole('button', { name: 'Create users' }).click()
  await page.getByText('23 devices send another password').waitFor()
  await page.getByText('It cannot be compared yet').waitFor()
  await shoot(page, 'learned-passwords')
  await devices.get(ids[0]).endAsync()
  devices.set(ids[0], await connectDevice(ids[0], loginOf(ids[0])))
  await page.getByLabel('Password of home').fill(loginOf('home').password)
  await page.getByRole('button', { name: 'Create users' }).click()
  await page.getByRole('dialog').waitFor({ state: 'hidden' })

  for (const id of anonymous) {
    await page.getByRole('row', { name: id }).getByRole('button', { name: 'Create login' }).click()
    await page.getByLabel('Password').fill(loginOf(id).password)
    await page.getByRole('button', { name: 'Create', exact: true }).click()
    await page.getByRole('row', { name: id }).getByText('Enter its login in the device').waitFor()
    await devices.get(id).endAsync()
    devices.set(id, await connectDevice(id, loginOf(id)))
  }
  await page.getByText('it is safe to refuse anonymous clients').waitFor()

  await page.getByText('deny connect anonymous=yes').waitFor()
  await page.getByRole('button', { name: 'Try for a day' }).click()
  await page.getByText(/The trial runs until/).waitFor()
  await live(devices, dashboard)
  assert.deepEqual(await eventsOf(page, 'would_deny'), [])
  await page.getByText('No console rules').waitFor() // Nothing was applied by itself.
  await page.getByRole('button', { name: 'Stop learning' }).click()
  await page.getByText(/Learning ended/).waitFor()
  const impostor = devices.get(ids[0])
  await impostor.publishAsync(`home/${ids[1]}/temperature`, '99', { qos: 1 })
  await page.getByText('These rules would have denied 1 request of 1 client').waitFor()
  await shoot(page, 'learned-trial')

  // Save shows what a text would break.
  await page.getByRole('button', { name: 'Apply these rules' }).click()
  const editor = page.getByRole('textbox', { name: 'Rules' })
  const rules = await editor.inputValue()
  assert.ok(rules.trim().split('\n').length < 15, rules)
  await editor.fill(rules.replace(/^allow read user=dashboard.*$/m, ''))
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText(/This denies 1 request of 1 client seen since/).waitFor()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Cancel' }).click()
  await editor.fill(rules)
  await page.getByRole('button', { name: 'Save' }).click()
  await page.getByText(/This denies none of the requests/).waitFor()
  await page.getByRole('alertdialog').getByRole('button', { name: 'Apply' }).click()
  await page.getByRole('button', { name: 'Edit rules' }).waitFor()

  // All devices start again under the rules, and a will still arrives.
  const wills = []
  dashboard.on('message', (topic, payload) => String(payload) === 'offline' && wills.push(topic))
  await devices.get(ids[2]).endAsync(true)
  await until('the will', () => wills.includes(`home/${ids[2]}/status`))
  for (const [id, device] of devices) {
    const { username, password } = device.options
    await device.endAsync()
    devices.set(id, await connectDevice(id, { username, password }))
  }
  await live(devices, dashboard)
  assert.deepEqual(await eventsOf(page, 'denied', 'refused'), [])

  for (const id of [ids[0], ids[3]]) {
    await assert.rejects(devices.get(id).publishAsync(`home/${ids[1]}/temperature`, '99', { qos: 1 }), {
      code: notAuthorized,
    })
  }
  await assert.rejects(broker.connect(ids[49], { reconnectPeriod: 0 }), { code: notAuthorized })
  await assert.rejects(broker.connect(ids[1], { reconnectPeriod: 0, username: 'home', password: 'a guess' }))
  assert.deepEqual(page.troubles, [])
  await page.context().close()
})
