/** A PostgreSQL beside the cluster, which flushes its commits and has a certificate of a private CA. */
import { chownSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startPostgres, type DatabaseServer } from '@settee/databases/postgres'
import { createCertificate } from '@settee/wire/internal/secure'
import pg from 'pg'
import { nodeAddress } from './cluster.ts'

export interface Database {
  /** With the address at which pods reach the server. */
  readonly url: string
  readonly caFile: string
  /** Returns the URL of the new database. */
  create(name: string): Promise<string>
}

export async function startDatabase(folder: string): Promise<Database> {
  const server = await startPostgres({ alsoOn: [nodeAddress], args: ['-c', 'fsync=on'] })
  const authority = createCertificate('database-ca', { isAuthority: true })
  const { cert, key } = createCertificate('database', { issuer: authority, hosts: [nodeAddress] })
  const caFile = join(folder, 'database-ca.crt')
  writeFileSync(caFile, authority.cert)

  const data = String((await query(server, 'SHOW data_directory'))[0]!['data_directory'])
  const { uid, gid } = statSync(data)
  for (const [name, text] of Object.entries({ 'server.crt': cert, 'server.key': key })) {
    writeFileSync(join(data, name), text, { mode: 0o600 })
    chownSync(join(data, name), uid, gid)
  }
  await query(server, 'ALTER SYSTEM SET ssl = on')
  await query(server, 'SELECT pg_reload_conf()')

  const url = server.url.replace('127.0.0.1', nodeAddress)
  return {
    url,
    caFile,
    async create(name) {
      await query(server, `CREATE DATABASE ${name}`)
      return new URL(`/${name}`, url).href
    },
  }
}

async function query(server: DatabaseServer, sql: string): Promise<Record<string, unknown>[]> {
  const client = new pg.Client(server.url)
  await client.connect()
  try {
    return (await client.query<Record<string, unknown>>(sql)).rows
  } finally {
    await client.end()
  }
}
