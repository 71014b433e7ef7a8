// Starts the built broker for a walk, on free ports, with its files in a temporary folder.
import { spawn, spawnSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import mqtt from 'mqtt'

export const program = process.env.UNIO ?? new URL('../../bin/unio', import.meta.url).pathname

export async function freePort() {
  const server = createServer()
  await new Promise((done) => server.listen(0, '127.0.0.1', done))
  const { port } = server.address()
  await new Promise((done) => server.close(done))
  return port
}

// until calls f again and again until it returns something.
export async function until(what, f, timeout = 30_000) {
  for (const end = Date.now() + timeout; Date.now() < end;) {
    const found = await f()
    if (found) {
      return found
    }
    await new Promise((done) => setTimeout(done, 50))
  }
  throw new Error(`${what} did not happen within ${timeout / 1000} s`)
}

export class Broker {
  name = 'walker'
  password = 'a long password'
  clients = []
  output = ''

  // start starts a broker. options are further lines of its configuration, and files its files.
  static async start(options = '', files = {}) {
    const b = await Broker.blank()
    for (const [name, text] of Object.entries(files)) {
      await writeFile(join(b.folder, name), text)
    }
    await writeFile(
      b.configuration,
      `
listener ${b.port} 127.0.0.1
allow_anonymous true
user root
persistence false
admin_listener ${b.adminPort}
admin_listener 0 ${b.folder}/admin.sock
admin_file ${b.folder}/admin.json
${options.replaceAll('FOLDER', b.folder)}
`,
    )
    await b.run()
    return b
  }

  // blank returns a broker that has only a folder and ports.
  static async blank() {
    const b = new Broker()
    b.folder = await mkdtemp(join(tmpdir(), 'unio-walk-'))
    b.port = await freePort()
    b.adminPort = await freePort()
    b.url = `http://127.0.0.1:${b.adminPort}/`
    b.configuration = join(b.folder, 'unio.conf')
    return b
  }

  /** @param {string[]} args @param {Record<string, string>} env */
  async run(args = ['-c', this.configuration], env = {}) {
    this.process = spawn(program, args, {
      env: { ...process.env, RUNTIME_DIRECTORY: this.folder, STATE_DIRECTORY: this.folder, ...env },
    })
    for (const from of [this.process.stdout, this.process.stderr]) {
      from.on('data', (part) => {
        this.output = (this.output + part).slice(-100_000)
      })
    }
    await until('the start of the broker', () => {
      if (this.process.exitCode !== null) {
        throw new Error('the broker has ended: ' + this.output)
      }
      return fetch(this.url + 'readyz').then(
        (a) => a.ok,
        () => false,
      )
    })
  }

  // command runs a command for operators, and returns what it prints.
  command(args, input = '') {
    const done = spawnSync(program, [...args, '--socket', join(this.folder, 'admin.sock')], { input, encoding: 'utf8' })
    if (done.status !== 0) {
      throw new Error(`unio ${args.join(' ')}: ${done.stderr}`)
    }
    return done.stdout
  }

  addOperator(name = this.name, role = 'admin') {
    this.command(['admin', 'user', 'add', name, '--role', role], this.password + '\n')
  }

  // connect connects a client. It reconnects by itself until the end of the walk.
  async connect(clientId, options = {}) {
    const c = await mqtt.connectAsync(`mqtt://127.0.0.1:${this.port}`, {
      clientId,
      protocolVersion: 5,
      reconnectPeriod: 200,
      properties: { sessionExpiryInterval: 3600 },
      ...options,
    })
    this.clients.push(c)
    return c
  }

  async halt(signal = 'SIGTERM') {
    const gone = new Promise((done) => this.process.once('exit', done))
    this.process.kill(signal)
    await gone
  }

  async stop() {
    this.clients.forEach((c) => c.end(true))
    if (this.process.exitCode === null) {
      await this.halt()
    }
    await rm(this.folder, { recursive: true, force: true })
  }
}
