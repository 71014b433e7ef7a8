// Starts Debian's PostgreSQL and InfluxDB for a test, and ends them with it.
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmod, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort, until } from './broker.mjs'

/** @param {import('node:test').TestContext} t @param {string} password */
export async function startDatabases(t, password) {
  const cwd = await mkdtemp(join(tmpdir(), 'unio-walk-'))
  await chmod(cwd, 0o777)
  const options = { cwd, stdio: 'ignore', ...(process.getuid() === 0 && { uid: 65534, gid: 65534 }) } // PostgreSQL refuses root
  const bin = `/usr/lib/postgresql/${(await readdir('/usr/lib/postgresql')).at(-1)}/bin/`
  const [port, influxPort] = [await freePort(), await freePort()]
  await writeFile(join(cwd, 'password'), password)
  await writeFile(join(cwd, 'influx.conf'), `reporting-enabled = false
reporting-disabled = true
bind-address = "127.0.0.1:${await freePort()}"
meta = { dir = "meta" }
data = { dir = "data", wal-dir = "wal" }
http = { bind-address = "127.0.0.1:${influxPort}" }`)
  execFileSync(bin + 'initdb', ['-D', 'pg', '-U', 'mqtt', '-A', 'scram-sha-256', '--pwfile', 'password', '-N'], options)
  const servers = [
    spawn(bin + 'postgres', ['-D', 'pg', '-k', cwd, '-h', '127.0.0.1', '-p', port, '-F'], options),
    spawn('influxd', ['-config', 'influx.conf'], options),
  ]
  t.after(async () => {
    await Promise.all(servers.map((s) => s.kill('SIGINT') && once(s, 'exit')))
    await rm(cwd, { recursive: true })
  })
  const postgres = `postgres://mqtt@127.0.0.1:${port}/postgres`
  const influx = `http://127.0.0.1:${influxPort}`
  /** @param {string} q */
  const sql = (q) => spawnSync(bin + 'psql', [postgres, '-Atc', q], { encoding: 'utf8', env: { PGPASSWORD: password } }).stdout.trim()
  /** @param {string} q */
  const influxQL = async (q) => (await fetch(`${influx}/query?${new URLSearchParams({ db: 'plant', q })}`, { method: 'POST' })).text()
  await until('the start of the databases', () => sql('SELECT 1') && influxQL('CREATE DATABASE plant').catch(() => false), 120_000)
  return { postgres, influx, sql, influxQL }
}
