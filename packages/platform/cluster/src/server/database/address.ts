/** `--journal`: `postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?cluster=NAME`, or `mysql://`. */
import { clusterError } from '../../errors.ts'
import { isTlsOption, normalizeTls, parseDatabaseUrl } from '@settee/drivers/internal/url'

export interface EngineAddress {
  readonly kind: 'postgres' | 'mysql'
  /** Distinguishes several journals in one database. Default `settee`. */
  readonly cluster: string
  /** The URLs for the driver, one for each host. */
  readonly urls: readonly URL[]
  /** The address for messages, without user and password. */
  readonly shown: string
  /** Names of the options that have no effect. */
  readonly ignored: readonly string[]
}

/**
 * The options that Settee or the driver uses, besides those for TLS. The journal always connects to
 * a primary.
 */
const knownOptions = {
  postgres: `host port user password options application_name fallback_application_name
    statement_timeout lock_timeout idle_in_transaction_session_timeout query_timeout client_encoding
    channel_binding gssencmode target_session_attrs`.split(/\s+/),
  mysql: `socketPath charset compress connectTimeout enableCleartextPlugin insecureAuth flags
    password1 password2 password3 timezone`.split(/\s+/),
}
/** The journal of a partition has its number after a dot. */
const clusterPattern = /^(?:[a-z0-9-]{1,40}|[a-z0-9-]{1,37}\.\d{1,2})$/
/** With these options, mysql2 would return rows in a form that the journal cannot read. */
const rowOptions = ['rowsAsArray', 'nestTables', 'typeCast']

/**
 * @throws SETTEE_CLUSTER_BAD_OPTION. The message does not quote the text, which may contain a
 *   password.
 */
export function parseEngineAddress(text: string): EngineAddress {
  const parsed = parseDatabaseUrl(text)
  const cluster = parsed?.urls[0]!.searchParams.get('cluster') ?? 'settee'
  if (parsed === undefined || parsed.hasAtAfterHosts || !clusterPattern.test(cluster)) {
    throw clusterError(
      'SETTEE_CLUSTER_BAD_OPTION',
      '--journal has the form postgres://USER:PASSWORD@HOST:PORT/DATABASE, mysql://… or ' +
        'raft://NAME=HOST:PORT,…; write / ? # in a password as %2F %3F %23, and ?cluster=NAME ' +
        'with a-z, 0-9 and hyphens',
    )
  }
  const { kind, urls, shown } = parsed
  // A name without a value is not reported, because it may be the rest of a password that contains
  // "&".
  const ignored = [...urls[0]!.searchParams]
    .filter(([name, value]) => value !== '' && name !== 'cluster')
    .map(([name]) => name)
    .filter((name) => !hasEffect(kind, name))
  for (const url of urls) {
    for (const name of ['cluster', ...rowOptions]) url.searchParams.delete(name)
    normalizeTls(url, kind, '--journal', (message) =>
      clusterError('SETTEE_CLUSTER_BAD_OPTION', message),
    )
  }
  return { kind, cluster, urls, shown, ignored }
}

function hasEffect(kind: EngineAddress['kind'], name: string): boolean {
  // mysql2 cannot check a revocation list.
  if (kind === 'mysql' && /^ssl-?crl$/.test(name)) return false
  return isTlsOption(name) || knownOptions[kind].includes(name)
}
