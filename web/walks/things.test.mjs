import assert from 'node:assert/strict'
import { createHash, createHmac } from 'node:crypto'
import { after, before, test } from 'node:test'
import { Broker, freePort, until } from './broker.mjs'
import { call, flawsOf, launch, login, openPage, shoot } from './browser.mjs'

const markup = '<img src=x onerror=alert(1)>'
const serial = '18446744073709551615' // more digits than a JavaScript number has
const arn = 'arn:aws:iot:us-east-1:000000000000:'
let broker, browser, page, port, key, lamp, certificate

/**
 * aws sends a request with Signature Version 4 to the broker's AWS API.
 * @param {string} method @param {string} path @param {object} input @param {Record<string, string>} more
 */
async function aws(method, path, input = {}, more = {}) {
  const url = new URL(`http://127.0.0.1:${port}${path}`)
  const body = JSON.stringify(input)
  const hash = (text) => createHash('sha256').update(text).digest('hex')
  const date = new Date().toISOString().replace(/[-:]|\.\d+/g, '')
  const scope = [date.slice(0, 8), 'us-east-1', 'iot', 'aws4_request']
  const headers = { 'x-amz-date': date, ...more }
  const signed = Object.entries({ host: url.host, ...headers })
  const names = signed.map(([name]) => name).join(';')
  const request = [
    method,
    url.pathname,
    url.search.slice(1),
    ...signed.map((h) => h.join(':')),
    '',
    names,
    hash(body),
  ].join('\n')
  const signature = [...scope, ['AWS4-HMAC-SHA256', date, scope.join('/'), hash(request)].join('\n')]
    .reduce((secret, text) => createHmac('sha256', secret).update(text).digest(), 'AWS4' + key.secret)
    .toString('hex')
  const authorization = `AWS4-HMAC-SHA256 Credential=${key.id}/${scope.join('/')}, SignedHeaders=${names}, Signature=${signature}`
  const answer = await fetch(url, { method, body, headers: { ...headers, authorization } })
  const text = await answer.text()
  assert.ok(answer.ok, `${method} ${path}: ${text}`)
  return text && JSON.parse(text)
}

/** @param {string} topic @param {string} payload */
const report = (topic, payload) => lamp.publishAsync('$aws/things/lamp/' + topic, payload, { qos: 1 })

/** @param {string} name @param {import('playwright-core').Page} on */
const button = (name, on = page) => on.getByRole('main').getByRole('button', { name })

/** @param {string} name */
const link = (name) => page.getByRole('main').getByRole('link', { name, exact: true })

/** shows waits until a locator finds exactly these texts. @param {import('playwright-core').Locator} all @param {string[]} texts */
async function shows(all, texts) {
  let found
  await until('the texts', async () => String((found = await all.allTextContents())) === String(texts)).catch(
    () => undefined,
  )
  assert.deepEqual(found, texts)
}

/** @param {string[]} names */
const lists = (names) => shows(page.getByRole('grid').getByRole('link'), names)

/** @param {string} name @param {string[]} cells */
const field = (name, cells) => shows(page.getByRole('row', { name }).getByRole('cell'), [name, ...cells])

before(async () => {
  port = await freePort()
  broker = await Broker.start(`things true\nlistener ${port} 127.0.0.1\nprotocol aws_api`)
  broker.addOperator()
  browser = await launch()
  page = await openPage(browser)
  await login(page, broker)
  key = await call(page, 'thing-keys', { name: 'walk', admin: true })
  await aws('POST', '/things/lamp', { attributePayload: { attributes: { room: 'kitchen' } } })
  await aws('POST', '/things/fan')
  await aws('POST', '/things/pump')
  certificate = await aws('POST', '/keys-and-certificate?setAsActive=true')
  const policy = { Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: 'iot:Connect', Resource: '*' }] }
  await aws('POST', '/policies/lamps', { policyDocument: JSON.stringify(policy) })
  await aws('PUT', '/target-policies/lamps', { target: certificate.certificateArn })
  await aws('PUT', '/things/lamp/principals', {}, { 'x-amzn-principal': certificate.certificateArn })
  await aws('PUT', '/jobs/firmware', {
    targets: ['lamp', 'fan', 'pump'].map((name) => `${arn}thing/${name}`),
    document: '{"install":"2.1"}',
    description: markup,
  })
  lamp = await broker.connect('lamp')
  await report(
    'shadow/update',
    `{"state":{"desired":{"led":{"level":80},"on":true,"old":1,"serial":${serial}},
    "reported":{"led":{"level":20},"on":true,"note":"${markup}"}}}`,
  )
  await report('shadow/name/network/update', '{"state":{"reported":{"channel":6}}}')
})
after(async () => {
  await browser.close()
  await broker.stop()
})

test('things are searched, and show whether they are connected', async () => {
  await page.getByRole('link', { name: 'Things' }).click()
  await lists(['fan', 'lamp', 'pump'])
  const fan = await broker.connect('fan')
  await page.getByRole('row', { name: 'fan' }).getByText('Connected').waitFor()
  await shoot(page, 'things')
  await fan.endAsync()
  await button('Out of sync').click()
  await lists(['lamp'])
  await button('Offline').click()
  await lists(['fan', 'pump'])
  const search = async (text) => {
    await page.getByLabel('Search things').fill(text)
    await page.keyboard.press('Enter')
  }
  await search('mp')
  await lists(['pump'])
  await search('attributes.room:kitchen AND shadow.reported.led.level<30')
  await page.getByText('No matching things').waitFor()
  await button('Connected').click()
  await lists(['lamp'])
  await search('colour:red')
  await page.getByRole('alert').getByText('thingGroupNames').waitFor()
})

test('a thing shows desired against reported, and the device gets an edit', async () => {
  await page.goto(broker.url + '#/clients/client?id=lamp')
  await link('Thing').click()
  await field('led.level', ['80', '20', 'Differs'])
  await field('note', ['', `"${markup}"`, ''])
  await field('serial', [serial, '', 'Differs'])
  await page.getByRole('row', { name: certificate.certificateId }).getByText('Active').waitFor()
  await page.locator('summary', { hasText: 'lamps' }).click()
  await page.getByText('"iot:Connect"').waitFor()
  await shoot(page, 'thing')

  const deltas = []
  lamp.on('message', (topic, payload) => topic.endsWith('/delta') && deltas.push(String(payload)))
  await lamp.subscribeAsync('$aws/things/lamp/shadow/update/delta')
  await button('Edit desired').click()
  const editor = page.getByLabel('Desired state')
  const text = await editor.inputValue()
  const save = async (desired) => {
    await editor.fill(desired)
    await page.getByRole('button', { name: 'Save' }).click()
  }
  await save('[]')
  await page.getByRole('alert').getByText('Expected a JSON object').waitFor()
  await save('{"list":[null]}')
  await page.getByRole('alert').getByText('Arrays cannot contain null').waitFor()
  await shoot(page, 'desired')
  await call(page, 'things/lamp/shadow', { state: { desired: { on: false } } }) // somebody else's change stays
  await save(text.replace('80', '55').replace('"old": 1,', '').replace('615', '614'))
  const delta = `{"led":{"level":55},"on":false,"serial":${serial.replace('615', '614')}}`
  await until('the delta', () => deltas.some((d) => d.startsWith(`{"state":${delta},`)))
  await report('shadow/update', `{"state":{"reported":${delta}}}`)
  await field('led.level', ['55', '55', ''])
  await page.getByText('In sync').waitFor()

  await button('network').click()
  await field('channel', ['', '6', ''])
  await button('Edit desired').click()
  await save('{"channel":11}')
  await field('channel', ['11', '6', 'Differs'])
  await link('Client').click()
  await link('Trace').waitFor()

  await page.goto(broker.url + '#/things/thing?id=pump')
  await button('Edit desired').click()
  await save('{"speed":3}')
  await field('speed', ['3', '', 'Differs'])
})

test('a job shows its progress, and its things by status', async () => {
  await page.goto(broker.url + '#/things?part=jobs')
  await page.getByText('0 of 3 ended').waitFor()
  await link('firmware').click()
  await lists(['fan', 'lamp', 'pump'])
  await report('jobs/firmware/update', '{"status":"FAILED","statusDetails":{"reason":"no space"}}')
  await page.getByText('1 of 3 ended').waitFor()
  await shows(button('Failed'), ['Failed1'])
  await page.getByText('reason=no space').waitFor()
  await shoot(page, 'job')
  await button('Queued').click()
  await lists(['fan', 'pump'])
  await button('Failed').click()
  await lists(['lamp'])
  await link('lamp').click()
  await link('firmware').click()
  await link('Details').click()
  await page.getByText('"install": "2.1"').waitFor()
  await page.getByText(markup).waitFor()
  await page.goto(broker.url + '#/things?part=jobs')
  await page.getByText('1 of 3 ended').waitFor()
  await shoot(page, 'jobs')
})

const addresses = {
  things: 'room=kitchen',
  'things?part=jobs': 'ended',
  'things/thing?id=lamp': 'firmware',
  'things/job?id=firmware': 'pump',
  'things/job?id=firmware&part=details': 'thing/pump',
}

test('the pages are accessible, and fit a phone', async () => {
  const phone = await openPage(browser, { colorScheme: 'dark', viewport: { width: 390, height: 800 }, bypassCSP: true })
  await login(phone, broker)
  for (const address of Object.keys(addresses)) {
    await phone.goto(broker.url + '#/' + address)
    await phone.locator('main :is([role=grid], .facts)').waitFor()
    await phone.locator('[aria-busy]').first().waitFor({ state: 'detached' })
    assert.deepEqual(await flawsOf(phone, address), [])
  }
  await phone.context().close()
})

test('a viewer gets no errors, and nothing that needs another scope', async () => {
  broker.addOperator('vera', 'viewer')
  const viewer = await openPage(browser)
  await login(viewer, { ...broker, name: 'vera' })
  viewer.on('response', (a) => a.status() >= 400 && viewer.troubles.push(`${a.status()} ${a.url()}`))
  for (const [address, text] of Object.entries(addresses)) {
    await viewer.goto(broker.url + '#/' + address)
    await viewer.getByRole('main').getByText(text).waitFor()
    assert.doesNotMatch(
      await viewer.getByRole('main').innerText(),
      /led\.level|Edit desired|Certificates|no space|install/,
      address,
    )
    assert.equal(await button('Out of sync', viewer).count(), 0)
  }
  assert.deepEqual(viewer.troubles, [])
  await viewer.context().close()
})

test('a list goes on after empty pages, and keeps its rows until it is refreshed', async () => {
  const names = Array.from({ length: 120 }, (_, i) => `meter-${100 + i}`)
  await Promise.all(names.map((name) => aws('POST', '/things/' + name)))
  // A search returns empty pages only in a large fleet, so the first one is made up.
  await page.route('**/api/v1/things?*', (route) => {
    const url = new URL(route.request().url())
    return url.searchParams.has('after')
      ? route.continue({ url: url.href.replace('after=first', '') })
      : route.fulfill({ json: { items: [], next: 'first' } })
  })
  await page.goto(broker.url + '#/things?q=meter')
  await page.getByText('100 and more shown').waitFor()
  await page.getByRole('grid').press('End')
  await page.getByText('120 shown').waitFor()
  await page.getByRole('grid').press('Home')
  await aws('POST', '/things/meter-0')
  await button('The list has changed').waitFor()
  assert.equal(await link('meter-0').count(), 0)
  await button('The list has changed').click()
  await link('meter-0').waitFor()
  await page.unrouteAll()
  assert.deepEqual(page.troubles, [])
})

test('without things, the pages say how to enable them, and a client has no link', async (t) => {
  const plain = await Broker.start()
  t.after(() => plain.stop())
  plain.addOperator()
  await plain.connect('lamp')
  await login(page, plain)
  const refused = page.waitForResponse('**/things/lamp')
  await page.goto(plain.url + '#/clients/client?id=lamp')
  assert.equal((await refused).status(), 409)
  await link('Trace').waitFor()
  assert.equal(await link('Thing').or(page.getByRole('alert')).count(), 0)
  for (const address of Object.keys(addresses)) {
    await page.goto(plain.url + '#/' + address)
    await page.getByText('things true').waitFor()
  }
  assert.deepEqual(page.troubles, [])
})
