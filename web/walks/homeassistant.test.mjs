import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { pbkdf2Sync } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { createServer as createSocketServer } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import { Broker, freePort, until } from './broker.mjs'
import { launch, openPage } from './browser.mjs'

const ingress = '/api/hassio_ingress/abc/'
const proxyAddress = '127.0.0.2'
const announced = {}
let broker, browser, url, args
let viewer = 'ann'
// This stands for Mosquitto's app, which runs until a test closes it.
const mosquitto = createSocketServer((socket) => socket.destroy())

// A stand-in for the Supervisor's API, its ingress proxy, and Home Assistant's panel.
const supervisor = createServer(async (asked, answer) => {
  if (asked.url.startsWith(ingress)) {
    const headers = { ...asked.headers, 'x-remote-user-name': viewer }
    const onward = request(broker.url + asked.url.slice(ingress.length), {
      method: asked.method,
      headers,
      localAddress: proxyAddress,
    })
    asked
      .pipe(onward)
      .on('response', (got) => got.pipe(answer.writeHead(got.statusCode, got.headers)))
      .on('error', () => answer.destroy())
  } else if (asked.method === 'GET' && asked.url !== '/services/mqtt') {
    answer.setHeader('Content-Type', 'text/html').end(`<iframe src="${ingress}" width="1200" height="700"></iframe>`)
  } else if (asked.headers['x-supervisor-token'] !== 'token' || asked.headers['content-type'] !== 'application/json') {
    answer.writeHead(403).end()
  } else if (asked.url === '/auth') {
    const { username, password } = await json(asked)
    answer.writeHead(username === 'ann' && password === 'hers' ? 200 : 401).end()
  } else if (asked.url === '/services/mqtt' && (asked.method === 'POST') === asked.url in announced) {
    answer.writeHead(400).end() // Only a free service can be registered, and only a registered one read or removed.
  } else if (asked.method === 'GET') {
    answer.end(JSON.stringify({ result: 'ok', data: announced[asked.url] }))
  } else if (asked.method === 'DELETE') {
    delete announced[asked.url]
    answer.end()
  } else {
    announced[asked.url] = await json(asked)
    answer.end()
  }
})

/** @param {object[]} logins */
async function start(logins) {
  const options = { logins, admins: ['ann'], customize: { active: true, folder: 'mosquitto' } }
  await writeFile(join(broker.folder, 'data/options.json'), JSON.stringify(options))
  await broker.run(args, { SUPERVISOR_TOKEN: 'token' })
}

/** @param {{ username?: string, password?: string }} login */
const connect = ({ username, password }) => broker.connect(username, { username, password, reconnectPeriod: 0 })

before(async () => {
  await new Promise((done) => supervisor.listen(0, '127.0.0.1', done))
  url = `http://127.0.0.1:${supervisor.address().port}`
  await new Promise((done) => mosquitto.listen(0, '127.0.0.1', done))
  announced['/services/mqtt'] = { addon: 'core_mosquitto', host: '127.0.0.1', port: mosquitto.address().port }
  broker = await Broker.blank()
  const share = join(broker.folder, 'share/mosquitto')
  await mkdir(share, { recursive: true })
  await mkdir(join(broker.folder, 'data'))
  await writeFile(join(share, 'acl.conf'), `acl_file ${share}/acl\n`)
  await writeFile(join(share, 'acl'), 'pattern readwrite %u/#\n')
  args = [
    'home-assistant',
    '--root',
    broker.folder,
    '--supervisor',
    url,
    '--ingress',
    proxyAddress,
    '--address',
    '127.0.0.1',
    '--ports',
    [broker.port, await freePort(), await freePort(), await freePort(), broker.adminPort].join(),
  ]
  const salt = 'sixteen bytes...'
  const hash = [
    'PBKDF2',
    'sha512',
    1000,
    btoa(salt),
    pbkdf2Sync('old', salt, 1000, 64, 'sha512').toString('base64'),
  ].join('$')
  await start([
    { username: 'lamp', password: 'plain' },
    { username: 'plug', password: hash, password_pre_hashed: true },
  ])
  browser = await launch()
})
after(async () => {
  mosquitto.close()
  supervisor.close().closeAllConnections()
  await browser.close()
  await broker.stop()
})

test('the broker is announced once Mosquitto has stopped', async () => {
  await until('the warning', () => broker.output.includes('the app core_mosquitto provides MQTT'))
  assert.equal(announced['/services/mqtt'].addon, 'core_mosquitto')
  mosquitto.close()
  const discovery = await until('the discovery', () => announced['/discovery'])
  for (const { port, username, password } of [announced['/services/mqtt'], discovery.config]) {
    const done = spawnSync('mosquitto_sub', [
      '-h',
      '127.0.0.1',
      '-p',
      port,
      '-u',
      username,
      '-P',
      password,
      '-t',
      username,
      '-E',
    ])
    assert.equal(done.status, 0)
  }
})

test('users of Home Assistant and of the options log in, and the ACL applies', async () => {
  await connect({ username: 'lamp', password: 'plain' })
  await connect({ username: 'plug', password: 'old' })
  await assert.rejects(connect({ username: 'ann', password: 'wrong' }))
  await assert.rejects(connect({}))
  const ann = await connect({ username: 'ann', password: 'hers' })
  await ann.publishAsync('ann/x', '', { qos: 1 })
  await assert.rejects(ann.publishAsync('lamp/x', '', { qos: 1 }), /Not authorized/)
})

test('the console is in a frame, and only the proxy names its user', async () => {
  const page = await openPage(browser)
  await page.goto(url)
  await page.frameLocator('iframe').getByText('proxy:ann').waitFor()
  assert.deepEqual(page.troubles, [])
  await page.context().close()
  assert.equal((await fetch(url + ingress + 'api/v1/keys')).status, 200)
  viewer = 'guest'
  assert.equal((await fetch(url + ingress + 'api/v1/keys')).status, 403)
  assert.equal((await fetch(broker.url + 'api/v1/me', { headers: { 'x-remote-user-name': 'ann' } })).status, 401)
})

test('a restart keeps the announced passwords, and removes a login', async () => {
  const first = announced['/services/mqtt']
  await broker.halt()
  await start([])
  await connect(first)
  await assert.rejects(connect({ username: 'lamp', password: 'plain' }))
})
