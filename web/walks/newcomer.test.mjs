// From an empty folder to the chart of a new device. A broker without a configuration has fixed
// ports, so this file runs itself again in a network namespace. That needs unshare and ip.
import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { chmod, chown, copyFile, mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { program, until } from './broker.mjs'
import { flawsOf, launch, openPage, shoot } from './browser.mjs'

const password = 'a long password'
const address = '192.0.2.7' // of the broker's host, within the namespace
const nobody = 65534

let browser, page, home, folder, terminal
let output = ''
let clicks = 0

/** @param {import('playwright-core').Locator} target */
async function click(target) {
  clicks++
  await target.click()
}

/** @param {string} name */
const button = (name) => page.getByRole('button', { name, exact: true })

/** @param {string} name */
async function look(name) {
  await shoot(page, `newcomer-${name}`)
  assert.deepEqual(await flawsOf(page, name), [])
}

/**
 * start runs a command in the folder on a terminal, where alone the broker prints its link.
 * @param {string} command
 */
function start(command) {
  output = ''
  const env = {
    PATH: `${home}:${process.env.PATH}`,
    HOME: home,
    XDG_RUNTIME_DIR: home,
    RUNTIME_DIRECTORY: home,
    STATE_DIRECTORY: join(home, 'state'),
  }
  const user = process.env.UNIO_NAMESPACE === 'of root' ? { uid: nobody, gid: nobody } : {}
  terminal = spawn('script', ['-qefc', 'exec ' + command, '/dev/null'], { cwd: folder, env, ...user })
  terminal.stdout.on('data', (part) => (output += part))
}

async function stop() {
  if (terminal?.exitCode === null) {
    const ended = new Promise((done) => terminal.once('exit', done))
    terminal.stdin.write('\x03')
    assert.equal(await ended, 0, output)
  }
}

function runAgainInNamespace() {
  const isRoot = process.getuid() === 0
  const env = { ...process.env, UNIO_NAMESPACE: isRoot ? 'of root' : 'of a user', NODE_TEST_CONTEXT: undefined }
  const run = spawnSync('unshare', [isRoot ? '-n' : '-rn', process.execPath, import.meta.filename], {
    env,
    encoding: 'utf8',
  })
  assert.equal(run.status, 0, `${run.error ?? ''}${run.stdout}${run.stderr}`)
}

async function prepare() {
  execFileSync('ip', ['link', 'set', 'lo', 'up'])
  execFileSync('ip', ['address', 'add', address, 'dev', 'lo'])
  home = await mkdtemp(join(tmpdir(), 'unio-walk-'))
  folder = join(home, "ann's broker")
  await mkdir(folder)
  await copyFile(program, join(home, 'unio'))
  await chmod(join(home, 'unio'), 0o755)
  if (process.env.UNIO_NAMESPACE === 'of root') {
    await Promise.all([home, folder].map((path) => chown(path, nobody, nobody)))
  }
  browser = await launch()
  page = await openPage(browser, { bypassCSP: true })
}

async function walkToTheChart() {
  start('unio')
  const link = await until('the link', () => /set up this broker, open .*\s+(http\S+\/setup\/\w+)\s/.exec(output)?.[1])
  clicks++
  await page.goto(link)
  await page.getByLabel('Password').fill(password)
  assert.deepEqual(await readdir(folder), [])
  await look('setup')
  await click(page.getByLabel('Accept devices from the network'))
  await click(button('Set up this broker'))
  await page.getByRole('heading', { name: 'This broker is set up' }).waitFor()
  const command = await page.getByRole('group', { name: 'the command' }).innerText()
  await look('done')

  await click(button('Add a device'))
  await page.getByLabel('Name', { exact: true }).fill('kitchen')
  await look('device')
  await click(button('Create the login'))
  await page.getByText('Waiting for kitchen to connect').waitFor()
  const snippet = await page.getByRole('group', { name: 'the snippet' }).innerText()
  assert.match(snippet, new RegExp(`BEGIN CERTIFICATE[^]*-h "${address}" -p 8883`))
  clicks++ // Copy
  await look('paste')

  const paste = (/** @type {string} */ text) => spawnSync('sh', ['-c', text], { cwd: home }).status
  assert.notEqual(paste(snippet.replace('-P "', '-P "mistyped')), 0)
  await page.getByText('kitchen was refused').waitFor()
  await look('refused')
  for (const temperature of ['21.5', '21.9', '22.4', '22.1']) {
    assert.equal(paste(snippet.replace('21.5', temperature)), 0)
  }
  await page.getByText('The first message has arrived').waitFor()
  await look('arrived')
  await click(page.getByRole('link', { name: 'Show its values' }))
  await page.getByRole('figure', { name: /Values of temperature/ }).waitFor()
  await look('chart')
  assert.ok(clicks <= 10, `${clicks} clicks`)

  await stop()
  const configuration = await readFile(join(folder, 'unio.conf'), 'utf8')
  await chmod(join(folder, 'unio.conf'), 0o660) // Others could now have written it.
  start('unio')
  await page.goto(await until('the link', () => /(http\S+\/setup\/\w+)\s/.exec(output)?.[1]))
  await page.getByText(/unio.conf exists already/).waitFor()
  assert.match(output, /runs without a configuration, but .+unio.conf exists already.* -c .+unio.conf/)
  await look('again')
  await stop()
  assert.equal(await readFile(join(folder, 'unio.conf'), 'utf8'), configuration)

  start(command)
  await until('the start', () => output.includes('The web console is at'))
  await page.goto('http://127.0.0.1:9883/#/streams/stream?name=history')
  await page.reload()
  await page.getByLabel('Name').fill('admin')
  await page.getByLabel('Password').fill(password)
  await button('Log in').click()
  await page.getByText('22.4').first().waitFor()
  await button('Change').click()
  assert.equal(await page.getByLabel('Messages per topic').inputValue(), '10000')
  await page.getByLabel('Messages per topic').fill('5000')
  await button('Save').click()
  await page.getByText('history is saved').waitFor()
  assert.equal(paste(snippet), 0)
  assert.deepEqual(page.troubles, [])
}

const title = 'one command and ten clicks lead from an empty folder to a chart, and a restart keeps everything'

if (process.env.UNIO_NAMESPACE) {
  before(prepare)
  after(async () => {
    await browser?.close()
    await stop()
    await rm(home, { recursive: true, force: true })
  })
  test(title, walkToTheChart)
} else {
  test(title, runAgainInNamespace)
}
