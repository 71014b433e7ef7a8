// The first week of a board without a screen. This file runs itself again in namespaces, where it is
// the owner's laptop. The board is a copy of this machine under systemd. That needs root, sshd and sudo.
import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmod, copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, before, test } from 'node:test'
import mqtt from 'mqtt'
import { program, until } from './broker.mjs'
import { flawsOf, launch, openPage, shoot } from './browser.mjs'

const pi = '192.168.1.20'
const notifier = '192.0.2.1' // It stands for a service on the Internet.
const password = 'a long password'
const deviceAddresses = Array.from({ length: 12 }, (_, i) => `192.168.1.${100 + i}`)

/** @type {string[]} */
const notifications = []
/** @type {import('mqtt').MqttClient[]} */
const devices = []
let folder, machine, browser, page, service

/** @param {string} command */
const ip = (command) => execFileSync('ip', command.split(' '))

/** @param {string} name */
const button = (name) => page.getByRole('button', { name, exact: true })

/** @param {string} name */
async function look(name) {
  await shoot(page, `week-${name}`)
  assert.deepEqual(await flawsOf(page, name), [])
}

/** @param {string[]} more @returns {string[]} */
function sshArguments(...more) {
  const options = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'LogLevel=error', 'ConnectTimeout=1']
  return ['-F', '/dev/null', '-i', join(folder, 'key'), ...options.flatMap((o) => ['-o', o]), `pi@${pi}`, ...more]
}

/** @param {string} command */
const trySSH = (command) => spawnSync('ssh', sshArguments(command), { encoding: 'utf8' })

/** @param {string} command @returns {string} */
function ssh(command) {
  const done = trySSH(command)
  assert.equal(done.status, 0, `${command}: ${done.stdout}${done.stderr}`)
  return done.stdout
}

/**
 * onTerminal runs a command in the broker's folder until its stop is called.
 * @param {string} command
 */
function onTerminal(command) {
  const session = spawn('ssh', sshArguments('-tt', `cd broker && exec ${command}`))
  let output = ''
  session.stdout.on('data', (part) => (output += part))
  return {
    /** @param {RegExp} pattern */
    shows: (pattern) =>
      until(String(pattern), () => pattern.exec(output)).catch((e) => assert.fail(`${e}:\n${output}`)),
    lines: () => output.split('\n').filter((line) => line.trim()).length,
    async stop() {
      session.stdin.write('\x03')
      assert.deepEqual(await once(session, 'exit'), [0, null], output)
    },
  }
}

async function boot() {
  const script = join(import.meta.dirname, '../../packaging/machine.sh')
  machine = spawn(script, [folder, '/test/pi.sh'], { stdio: 'ignore' })
  const find = () => spawnSync('pgrep', ['-f', `^unshare .*boot.sh ${folder}`], { encoding: 'utf8' }).stdout.trim()
  const id = await until('the board', () => find() && /^\d+$/.test(find()) && find())
  // Only systemd is a child of that process, so the namespaces exist once there is one.
  await until('systemd', () => spawnSync('pgrep', ['-P', id]).status === 0)
  ip(`link add cable${id} master lan up type veth peer name eth0 netns ${id}`)
  ip('neighbour flush dev lan')
  await until('SSH', () => trySSH('true').status === 0, 60_000)
}

async function prepare() {
  folder = await mkdtemp(join(tmpdir(), 'unio-walk-'))
  await chmod(folder, 0o755)
  await mkdir(join(folder, 'disk'))
  execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', join(folder, 'disk')])
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(folder, 'key')])
  await copyFile(program, join(folder, 'unio'))
  await copyFile(join(import.meta.dirname, 'pi.sh'), join(folder, 'pi.sh'))
  ip('link set lo up')
  ip('link add lan address 02:00:00:00:00:01 up type bridge')
  for (const address of ['192.168.1.1', ...deviceAddresses]) {
    ip(`address add ${address}/24 dev lan`)
  }
  ip(`address add ${notifier} dev lo`)
  service = createServer(async (from, to) => {
    notifications.push(await text(from))
    to.end()
  })
  await once(service.listen(8080, notifier), 'listening')
  await boot()
  browser = await launch()
  page = await openPage(browser, { bypassCSP: true, ignoreHTTPSErrors: true })
}

async function cleanUp() {
  devices.forEach((device) => device.end(true))
  service?.close()
  await browser?.close()
  if (machine?.exitCode === null) {
    const ended = once(machine, 'exit')
    trySSH('sudo systemctl poweroff --force --force')
    await ended
  }
  execFileSync('umount', [join(folder, 'disk')])
  await rm(folder, { recursive: true, force: true })
}

// setUp goes from the first start to a broker with files, and returns the command for the service.
async function setUp() {
  const first = onTerminal('./unio')
  await first.shows(/^ {2}http:\/\/127.0.0.1:9883\/#\/setup\/\w+\r$/m)
  await first.shows(/ssh -L 9883:127.0.0.1:9883 pi@192.168.1.20\r\n.* --remote-setup/)
  assert.ok(first.lines() <= 8, `${first.lines()} lines`)
  await first.stop()

  const remote = onTerminal('sudo ./unio --remote-setup')
  const [link] = await remote.shows(/https:\/\/192.168.1.20:9883\/#\/setup\/\w+(?=\r)/)
  assert.match(ssh('grep Uid /proc/$(pidof unio)/status'), /^Uid:(\s[1-9]\d*){4}\n$/)
  await assert.rejects(mqtt.connectAsync(`mqtt://${pi}`, { reconnectPeriod: 0 }), /ECONNREFUSED/)
  await page.goto(link.replace('https', 'http'))
  await page.getByLabel('Password').fill(password)
  await look('setup')
  await button('Set up this broker').click()
  await button('Add a device').waitFor()
  const command = await page.getByRole('group', { name: 'the command for the service' }).innerText()
  await look('done')
  assert.match(ssh('broker/unio status'), /8883/)
  assert.match(trySSH(command).stderr, /port 1883 is in use.*Ctrl-C/)
  await remote.stop()
  return command
}

async function logIn() {
  await page.goto(`http://${pi}:9883`)
  await page.getByLabel('Name').fill('admin')
  await page.getByLabel('Password').fill(password)
  await button('Log in').click()
  await page.getByRole('link', { name: 'Overview' }).waitFor()
}

// addDevice returns the password of a new device, whose snippet it has run.
async function addDevice() {
  await page.goto(`https://${pi}:9883/#/clients/add`)
  await page.getByLabel('Name', { exact: true }).fill('sensor')
  await button('Create the login').click()
  const snippet = await page.getByRole('group', { name: 'the snippet' }).innerText()
  assert.equal(spawnSync('sh', ['-c', snippet], { cwd: folder }).status, 0)
  await page.getByText('The first message has arrived').waitFor()
  await look('device')
  return /-P "?(\w+)/.exec(snippet)[1]
}

async function askForNotifications() {
  await page.goto(`https://${pi}:9883/#/problems`)
  await button('Notify me').click()
  await page.getByLabel('Send to', { exact: true }).selectOption('ntfy')
  await page.getByLabel('URL of the topic', { exact: true }).fill(`http://${notifier}:8080/home`)
  await button('Save').click()
  await page.getByRole('link', { name: 'notify-problems' }).waitFor()
}

/** @param {string} devicePassword */
async function loseAllDevices(devicePassword) {
  for (const [i, localAddress] of deviceAddresses.entries()) {
    const options = { clientId: `room-${i}`, username: 'sensor', password: devicePassword, keepalive: 2 }
    const device = new mqtt.MqttClient(() => connect({ host: pi, port: 1883, localAddress }), {
      ...options,
      reconnectPeriod: 0,
    })
    devices.push(device)
    await once(device, 'connect')
    device.on('error', () => {}) // It notices the outage, too.
  }
  assert.deepEqual(notifications, [])
  deviceAddresses.forEach((address) => ip(`address del ${address}/24 dev lan`))
  await page.goto(`https://${pi}:9883/#/`)
  await page.getByText(/12 clients left .* the network 192.168.1.0\/24/).waitFor({ timeout: 30_000 })
  assert.equal(await page.getByText('Point a device').count(), 0)
  await look('missing')
  await until('the notification', () => notifications.some((body) => body.includes('12 clients left')), 60_000)
  assert.equal(notifications.length, 1, String(notifications))
  await page.goto(`https://${pi}:9883/#/problems`)
  await page.getByRole('cell', { name: 'Missing clients' }).first().waitFor()
  await look('problems')
}

async function playTheWeek() {
  const serviceCommand = await setUp()
  for (const command of ['./unio', 'sudo ./unio']) {
    const next = onTerminal(command)
    await next.shows(/goes on with .*unio.conf[^]*The web console is at https:\/\/192.168.1.20:9883/)
    await next.stop()
  }
  assert.equal(ssh('find broker ! -user pi'), '')

  assert.match(ssh(serviceCommand), /as the user pi/)
  ssh('rm broker/unio')
  assert.match(ssh('unio user add plug --for tasmota'), /MqttHost 192.168.1.20;/)
  await logIn()
  const devicePassword = await addDevice()
  await askForNotifications()

  const off = once(machine, 'exit')
  trySSH('sudo systemctl reboot')
  await off
  await boot()
  assert.match(ssh('unio console'), /^https:\/\/192.168.1.20:9883\/#\/login\//)
  await logIn()
  await page.getByText('Healthy', { exact: true }).waitFor()
  await look('rebooted')
  await loseAllDevices(devicePassword)

  ssh('sudo unio service uninstall')
  assert.match(trySSH('unio status').stderr, /no broker/)
  assert.deepEqual(
    page.troubles.filter((trouble) => !trouble.includes('net::ERR_')),
    [],
  )
}

function runAgainInNamespaces() {
  const env = { ...process.env, UNIO_NAMESPACE: 'of root', NODE_TEST_CONTEXT: undefined }
  const run = spawnSync('unshare', ['--net', '--mount', process.execPath, import.meta.filename], {
    env,
    encoding: 'utf8',
  })
  assert.equal(run.status, 0, `${run.error ?? ''}${run.stdout}${run.stderr}`)
}

const title = 'a board without a screen is set up from a laptop, survives a reboot, and reports its lost devices'

if (process.env.UNIO_NAMESPACE) {
  before(prepare)
  after(cleanUp)
  test(title, playTheWeek)
} else {
  test(title, { skip: process.getuid() !== 0 && 'it boots systemd, and so needs root' }, runAgainInNamespaces)
}
