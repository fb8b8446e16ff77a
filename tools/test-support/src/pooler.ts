/** Debian's PgBouncer in front of a PostgreSQL server. */
import { once } from 'node:events'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePort } from '@settee/databases/free-port'
import { findPgbouncer } from '@settee/databases/pgbouncer'
import pg from 'pg'
import { createTemporaryFolder } from './folder.ts'
import type { Owner } from './owner.ts'
import { startProcess } from './process.ts'
import { until } from './until.ts'

/**
 * Returns `databaseUrl` with the port of the pooler, which runs until `owner` ends.
 * @param settings lines for the section `[pgbouncer]`.
 */
export async function startPooler(
  owner: Owner,
  databaseUrl: string,
  settings: string,
): Promise<string> {
  const path = createTemporaryFolder(owner)
  const url = new URL(databaseUrl)
  const target = `host=${url.hostname} port=${url.port} user=${url.username} password=${url.password}`
  url.port = String(await freePort())
  const file = join(path, 'pgbouncer.ini')
  const own = `listen_addr = 127.0.0.1\nlisten_port = ${url.port}\nunix_socket_dir =\nauth_type = any`
  writeFileSync(file, `[databases]\n* = ${target}\n[pgbouncer]\n${own}\n${settings}\n`)
  chmodSync(path, 0o755)
  // It refuses to run as root.
  const user = process.getuid!() === 0 ? ['-u', 'nobody'] : []
  const [command, ...args] = findPgbouncer()
  const pooler = startProcess(owner, command, [...args, ...user, file], { stdio: 'ignore' })
  await once(pooler.child, 'spawn')
  await until(() => canConnect(url.href))
  return url.href
}

async function canConnect(url: string): Promise<boolean> {
  const client = new pg.Client(url).on('error', () => {})
  try {
    await client.connect()
    await client.query('SELECT 1')
    return true
  } catch {
    return false
  } finally {
    await client.end()
  }
}
