/** `--journal`: `postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?cluster=NAME`, or `mysql://`. */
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
  const kind = scheme.startsWith('postgres') ? 'postgres' : 'mysql'
  return { kind, cluster, urls, shown: `${scheme}://${hosts}${urls[0]!.pathname}` }
}
