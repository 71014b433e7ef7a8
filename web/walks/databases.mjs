// Starts Debian's PostgreSQL and InfluxDB for a test, and ends them with it.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmod, chown, copyFile, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort, until } from './broker.mjs'

const user = process.getuid() === 0 ? { uid: 65534, gid: 65534 } : undefined // PostgreSQL refuses root

/**
 * server returns a folder, and functions that start and stop one process in it.
 * @param {import('node:test').TestContext} t
 */
async function server(t) {
  const cwd = await mkdtemp(join(tmpdir(), 'unio-walk-'))
  await chmod(cwd, 0o777)
  const options = { cwd, stdio: 'ignore', ...user }
  let running
  const start = (program, args) => {
    running = spawn(program, args, options)
  }
  const stop = async () => running?.kill('SIGINT') && once(running, 'exit')
  t.after(() => stop().then(() => rm(cwd, { recursive: true })))
  return { cwd, options, start, stop }
}

/**
 * With certs, a folder with server.crt and server.key, the server offers TLS.
 * @param {import('node:test').TestContext} t @param {string} password @param {string} [certs]
 */
export async function startPostgres(t, password, certs) {
  const { cwd, options, start, stop } = await server(t)
  const bin = `/usr/lib/postgresql/${(await readdir('/usr/lib/postgresql')).at(-1)}/bin/`
  const port = await freePort()
  await writeFile(join(cwd, 'password'), password)
  execFileSync(bin + 'initdb', ['-D', 'pg', '-U', 'mqtt', '-A', 'scram-sha-256', '--pwfile', 'password', '-N'], options)
  for (const name of certs ? ['server.crt', 'server.key'] : []) {
    await copyFile(join(certs, name), join(cwd, 'pg', name))
    await chmod(join(cwd, 'pg', name), 0o600)
    await chown(join(cwd, 'pg', name), user?.uid ?? -1, user?.gid ?? -1)
  }
  const postgres = `postgres://mqtt@127.0.0.1:${port}/postgres`
  /** @param {string} q */
  const sql = (q) =>
    spawnSync(bin + 'psql', [postgres, '-Atc', q], { encoding: 'utf8', env: { PGPASSWORD: password } }).stdout.trim()
  const resume = async () => {
    start(bin + 'postgres', ['-D', 'pg', '-k', cwd, '-h', '127.0.0.1', '-p', port, '-F', ...(certs ? ['-l'] : [])])
    await until('the start of PostgreSQL', () => sql('SELECT 1'), 120_000)
  }
  await resume()
  return { postgres, sql, stop, resume }
}

/** @param {import('node:test').TestContext} t @param {string} password */
export async function startDatabases(t, password) {
  const { cwd, start } = await server(t)
  const port = await freePort()
  await writeFile(
    join(cwd, 'influx.conf'),
    `reporting-enabled = false
reporting-disabled = true
bind-address = "127.0.0.1:${await freePort()}"
meta = { dir = "meta" }
data = { dir = "data", wal-dir = "wal" }
http = { bind-address = "127.0.0.1:${port}" }`,
  )
  start('influxd', ['-config', 'influx.conf'])
  const { postgres, sql } = await startPostgres(t, password)
  const influx = `http://127.0.0.1:${port}`
  /** @param {string} q */
  const influxQL = async (q) =>
    (await fetch(`${influx}/query?${new URLSearchParams({ db: 'plant', q })}`, { method: 'POST' })).text()
  await until('the start of InfluxDB', () => influxQL('CREATE DATABASE plant').catch(() => false), 120_000)
  return { postgres, influx, sql, influxQL }
}
