import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { Broker, until } from './broker.mjs'
import { launch, login, openPage, shoot } from './browser.mjs'

let broker, remote, browser, page

const call = (path, method, body) =>
  page.evaluate(
    async ([url, init]) => {
      const answer = await fetch(url, { ...init, headers: { 'Content-Type': 'application/json' } })
      if (!answer.ok) {
        throw new Error(await answer.text())
      }
      return answer.json().catch(() => null)
    },
    ['api/v1/' + path, { method, body: JSON.stringify(body) }],
  )

before(async () => {
  remote = await Broker.start()
  broker = await Broker.start(
    `password_file FOLDER/users\nflow_file FOLDER/flows
connection up\naddress 127.0.0.1:${remote.port}\nnotifications false\ntopic plant/# out 1`,
    {
      users: '',
      flows: `flow.hot = {sql = "SELECT * FROM 'plant/#' WHERE payload.n > 2", action = [{topic = 'hot'}]}
validation.small = {sql = "SELECT * FROM 'plant/#' WHERE payload.n < 7", on_failure = 'tag'}`,
    },
  )
  broker.addOperator()
  browser = await launch()
  page = await openPage(browser)
  await login(page, broker)
  for (const name of ['ann', 'bob']) {
    await call('users', 'PUT', { file: broker.folder + '/users', name, password: 'sesame' })
    await call('bans', 'POST', { client: 'old-' + name })
    const c = await broker.connect(name)
    await c.subscribeAsync('plant/+', { qos: 1 })
    await c.endAsync()
  }
  await (await broker.connect('reader')).subscribeAsync(['plant/+', 'Plant/+'])
  await (await broker.connect('worker')).subscribeAsync('$queue/jobs')
  const sensor = await broker.connect('sensor')
  for (let n = 1; n <= 7; n++) {
    await sensor.publishAsync(`plant/${n}`, JSON.stringify({ n }), { qos: 1, retain: n <= 4 })
  }
})
after(async () => {
  await browser.close()
  await broker.stop()
  await remote.stop()
})

// These return functions that read a number: from the page, or from the API.
const number =
  (selector, pattern = /(\d+)/) =>
  async () =>
    Number(pattern.exec((await page.locator(selector).allInnerTexts()).join(' '))?.[1])
const link = (name) => number(`nav a:has-text("${name}")`)
const tile = (name) => number(`.tile:has-text("${name}") b`)
const chip = (name) => number(`.chip:has-text("${name}") .num`)
const fact = (name) => number(`dt:text-is("${name}") + dd`)
const cell = (table, column) => number(`[aria-label="${table}"] td:nth-child(${column})`)
const rows = () => page.locator('main tbody tr, main [role=row]:has([role=gridcell])').count()
const api =
  (path, pick = (a) => a.items.length) =>
  async () =>
    pick(await call(path))
const first = (path, pick) => api(path, (a) => pick(a.items[0]))
const clients = (query) => api('clients?' + query, (a) => a.total)
const sum = (path, key) => api(path, (a) => a.items.reduce((n, item) => n + item[key], 0))
const action = (key) => first('flows', (f) => f.actions[0][key])

const flow = {
  total: [7, cell('Actions of hot', 3), action('matched')],
  filtered: [2, cell('Actions of hot', 4), action('filtered')],
  sent: [5, cell('Actions of hot', 5), action('sent')],
  queued: [0, cell('Actions of hot', 6), action('queue')],
}

// For each page and count: the truth, the page and the API. Of the subscriptions, the bridge has
// one, and the flow has four: topics, results, retries and dead letters. The problems are $queue/
// and the failed validation.
const pages = {
  '': {
    'link to clients': [5, link('Clients'), clients('')],
    'link to retained': [4, link('Retained'), api('retained')],
    'link to problems': [2, link('Problems'), api('problems')],
    verdict: [2, number('main', /(\d+) problem/), api('problems')],
    connected: [3, tile('Connected'), clients('state=connected')],
    offline: [2, number('.tile', /(\d+) offline/), clients('state=offline')],
    queued: [14, tile('Queued'), sum('clients', 'queued')],
    retained: [4, tile('Retained'), api('retained')],
    subscriptions: [5, tile('Subscriptions'), sum('subscriptions?clients_only=true', 'subscribers')],
  },
  clients: {
    all: [5, chip('All'), clients('')],
    connected: [3, chip('Connected'), clients('state=connected')],
    offline: [2, chip('Offline'), clients('state=offline')],
    rows: [5, rows, api('clients')],
  },
  'clients/client?id=ann': { queued: [7, fact('Queued'), api('client/queue?id=ann')] },
  'clients/client?id=sensor': {
    received: [7, fact('From client'), api('client?id=sensor', (c) => c.traffic.received)],
  },
  'clients/client?id=reader': {
    sent: [7, fact('To client'), api('client?id=reader', (c) => c.traffic.sent)],
    hints: [
      1,
      () => page.getByText('no match yet').count(),
      api('client?id=reader', (c) => c.unmatched_filters.length),
    ],
  },
  retained: {
    shown: [4, number('main', /(\d+) shown/), api('retained')],
    total: [4, number('main', /(\d+) in total/), api('retained')],
  },
  subscriptions: {
    filters: [3, rows, api('subscriptions?clients_only=true')],
  },
  'subscriptions?show=all': {
    filters: [7, rows, api('subscriptions')],
    clients: [
      3,
      number('main', /plant\/\+\D+(\d+)/),
      api('subscriptions', (a) => a.items.find((f) => f.filter === 'plant/+').subscribers),
    ],
  },
  problems: { rows: [2, rows, api('problems')] },
  flows: {
    ...flow,
    valid: [6, cell('Validations', 3), sum('validations', 'valid')],
    invalid: [1, cell('Validations', 4), sum('validations', 'invalid')],
  },
  'flows/flow?name=hot': flow,
  bridges: {
    sent: [7, fact('Sent'), sum('bridges', 'messages_out')],
    received: [0, fact('Received'), sum('bridges', 'messages_in')],
    queued: [0, fact('Queued'), sum('bridges', 'queue')],
    connections: [1, fact('Connections'), sum('bridges', 'connections')],
  },
  listeners: {
    clients: [3, cell('Listeners', 5), first('listeners', (l) => Object.values(l.clients).reduce((a, b) => a + b))],
  },
  nodes: { clients: [3, cell('Nodes', 3), sum('nodes', 'clients')] },
  access: { users: [2, rows, api('users')] },
  'access?part=bans': { bans: [2, rows, api('bans')] },
  'access?part=operators': { operators: [1, rows, api('accounts')] },
}

for (const [address, counts] of Object.entries(pages)) {
  test(`the counts of #/${address} are true, and those of the API`, async () => {
    await page.goto(broker.url + '#/' + address)
    await page.reload()
    await page.locator('main h1').waitFor()
    const [got, want] = [{}, {}]
    await until(
      'equal counts',
      async () => {
        for (const [name, [truth, shown, answered]] of Object.entries(counts)) {
          got[name] = { page: await shown(), api: await answered() }
          want[name] = { page: truth, api: truth }
        }
        return isDeepStrictEqual(got, want)
      },
      15_000,
    ).finally(() => assert.deepEqual(got, want))
    if (counts.hints) {
      await page.getByText('no match yet').scrollIntoViewIfNeeded()
      await shoot(page, 'unmatched')
    }
    assert.deepEqual(page.troubles, [])
  })
}
