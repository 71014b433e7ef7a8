// Measures what an open page costs the broker: `npm run cost`. Clients send 60,000 messages a second
// meanwhile, and 10,000 more are connected. Linux only.
import { spawn } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { get } from 'node:http'
import { text } from 'node:stream/consumers'
import { Broker, program } from './broker.mjs'
import { launch, login, openPage } from './browser.mjs'

const seconds = 10
const rounds = Number(process.env.ROUNDS ?? 3)
const pages = {
  'no page': null,
  overview: '',
  clients: 'clients',
  'topics on #': 'topics?topic=%23',
  'hidden tab': 'hidden',
}

const broker = await Broker.start('max_connections -1')
broker.addOperator()
const address = ['--broker', `127.0.0.1:${broker.port}`, '--quiet', '--for', '20m']
const load = [
  spawn(program, ['bench', 'idle', '--connections', '10000', '--bind', '127.0.0.1-127.0.0.4', ...address]),
  spawn(program, ['bench', 'one-to-one', '--pairs', '100', '--rate', '60000', ...address]),
]

// used returns the processor time of the broker in seconds.
async function used() {
  const fields = (await readFile(`/proc/${broker.process.pid}/stat`, 'utf8')).split(') ')[1].split(' ')
  return (Number(fields[11]) + Number(fields[12])) / 100
}

// received returns how many messages have come.
async function received() {
  const path = '/api/v1/stats'
  const answer = await new Promise((done, fail) => {
    get({ socketPath: `${broker.folder}/admin.sock`, path, headers: { Host: 'localhost' } }, done).on('error', fail)
  })
  const { items } = JSON.parse(await text(answer))
  return items.find((s) => s.name === 'unio_messages_received_total').values.reduce((sum, v) => sum + v.value, 0)
}

const rest = (time) => new Promise((done) => setTimeout(done, time * 1000))
const browser = await launch()
const found = Object.fromEntries(Object.keys(pages).map((name) => [name, []]))
await rest(20)
for (let round = 0; round < rounds; round++) {
  for (const [name, address] of Object.entries(pages)) {
    let page
    if (address !== null) {
      page = await openPage(browser)
      await login(page, broker)
      await page.goto(`${broker.url}#/${address === 'hidden' ? 'clients' : address}`)
      if (address === 'hidden') {
        await page.evaluate(() => {
          Object.defineProperty(document, 'hidden', { get: () => true })
          Object.defineProperty(document, 'visibilityState', { get: () => 'hidden' })
          document.dispatchEvent(new Event('visibilitychange'))
        })
      }
    }
    await rest(3)
    const [time, messages] = [await used(), await received()]
    await rest(seconds)
    found[name].push((1e6 * ((await used()) - time)) / ((await received()) - messages))
    await page?.context().close()
  }
}
for (const [name, all] of Object.entries(found)) {
  console.log(
    `${name.padEnd(14)}${all.map((us) => us.toFixed(2).padStart(7)).join('')}  us of processor time per message`,
  )
}
load.forEach((l) => l.kill())
await browser.close()
await broker.stop()
