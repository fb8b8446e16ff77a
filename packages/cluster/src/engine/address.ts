/** `--journal`: `postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?cluster=NAME`, or `mysql://`. */
import { readFileSync } from 'node:fs'
import { checkServerIdentity, type ConnectionOptions } from 'node:tls'
import { clusterError } from '../errors.ts'

export interface EngineAddress {
  readonly kind: 'postgres' | 'mysql'
  /** Tells journals in one database apart. Default `settee`. */
  readonly cluster: string
  /** For the driver, one for each host. */
  readonly urls: readonly URL[]
  /** Without user and password. */
  readonly shown: string
}

const tlsFiles = { sslrootcert: 'ca', sslcert: 'cert', sslkey: 'key' }
const tlsNames = ['sslmode', ...Object.keys(tlsFiles)]
const tlsModes = ['verify-full', 'verify-ca', 'require', 'disable']

const form = /^(postgres|postgresql|mysql|mariadb):\/\/([^/?#]*@)?([^/?#@]*)(\/[^@]*)?$/

/** @throws SETTEE_CLUSTER_BAD_OPTION, which does not quote it. */
export function parseEngineAddress(text: string): EngineAddress {
  const [, scheme, user = '', hosts = '', rest = ''] = form.exec(text) ?? []
  const urls = hosts.split(',').map((host) => URL.parse(`${scheme}://${user}${host}${rest}`))
  const cluster = urls[0]?.searchParams.get('cluster') ?? 'settee'
  if (!scheme || !urls.every((url) => url !== null) || !/^[a-z0-9-]{1,40}$/.test(cluster)) {
    throw clusterError(
      'SETTEE_CLUSTER_BAD_OPTION',
      '--journal has the form postgres://USER:PASSWORD@HOST:PORT/DATABASE, or mysql://…; write ' +
        '/ ? # in a password as %2F %3F %23, and ?cluster=NAME with a-z, 0-9 and hyphens',
    )
  }
  for (const url of urls) url.searchParams.delete('cluster')
  checkTls(urls[0]!)
  const kind = scheme.startsWith('postgres') ? 'postgres' : 'mysql'
  return { kind, cluster, urls, shown: `${scheme}://${hosts}${urls[0]!.pathname}` }
}

/** A driver passes over what it does not know, and would then send all in the clear. */
function checkTls({ searchParams }: URL): void {
  const names = [...searchParams.keys()].filter((name) => /ssl|tls/i.test(name))
  const mode = searchParams.get('sslmode') ?? ''
  // Any public authority signs for anybody's own name.
  const isMode = mode === 'verify-ca' ? names.includes('sslrootcert') : tlsModes.includes(mode)
  if (names.every((name) => isMode && tlsNames.includes(name))) return
  throw clusterError(
    'SETTEE_CLUSTER_BAD_OPTION',
    `TLS in --journal is ?sslmode=${tlsModes.join('|')}, with files in sslrootcert (which ` +
      'verify-ca needs), sslcert and sslkey',
  )
}

/** As libpq understands the parameters. Reads the files anew, for they may have been renewed. */
export function tlsOf({ searchParams, hostname }: URL): ConnectionOptions | false | undefined {
  const mode = searchParams.get('sslmode')
  if (mode === null) return undefined
  if (mode === 'disable') return false
  const files = Object.entries(tlsFiles)
    .filter(([name]) => searchParams.has(name))
    .map(([name, option]) => [option, readFileSync(searchParams.get(name)!, 'utf8')] as const)
  const host = hostname.replaceAll(/[[\]]/g, '')
  return {
    ...Object.fromEntries(files),
    rejectUnauthorized: mode !== 'require' || searchParams.has('sslrootcert'),
    checkServerIdentity: (_name, certificate) =>
      mode === 'verify-full' ? checkServerIdentity(host, certificate) : undefined,
  }
}

export function withoutTls(url: URL): string {
  const rest = new URL(url)
  for (const name of tlsNames) rest.searchParams.delete(name)
  return rest.href
}
