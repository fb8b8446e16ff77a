/** Names a PostgreSQL database as a resource of global transactions. */
import { unescape } from 'node:querystring'
import { readVariable } from '@settee/kit/internal'
import { branchError } from '../errors.ts'
import type { PgClientLike, PgPool } from './pg-driver.ts'
import { addressOf } from './pg-module.ts'

/** The id that Java clients use, so that both share the same global locks. */
export function defaultResourceId(options: PgPool['options']): string {
  const url = options.connectionString === undefined ? undefined : new URL(options.connectionString)
  const host = url?.hostname || options.host || 'localhost'
  const port = url?.port || options.port || 5432
  const database = url?.pathname.slice(1) || options.database
  if (database === undefined) {
    throw branchError(
      'SETTEE_TX_UNSUPPORTED_SQL',
      'the pool has no database name; set `database` on the pool, or pass the option `resourceId`',
    )
  }
  return `jdbc:postgresql://${host}:${port}/${database}`
}

export interface ResourceIds {
  readonly resourceId: string
  /** The id that releases before 0.4.0 give the pool, if it is another one. */
  readonly formerResourceId?: string
}

/**
 * Names the database to which a `pg` pool really connects. The driver also takes the address from
 * `PGHOST`, `PGPORT`, `PGDATABASE`, its defaults and the parameters of a URL.
 */
export function resourceIdsOf(pool: PgPool, resourceId: string | undefined): ResourceIds {
  if (resourceId !== undefined) return { resourceId }
  const { connectionString, host, port, database } = pool.options
  const { Client } = pool as unknown as { Client: new (options: object) => PgClientLike }
  const realId = defaultResourceId(
    addressOf(new Client({ connectionString, host, port, database })),
  )
  const url = URL.parse(connectionString ?? '')
  // Earlier releases refuse these pools, so they have no former id.
  const isOtherSyntax = connectionString !== undefined && url === null
  const isNamedByVariable = !url?.pathname.slice(1) && !database && readVariable('PGDATABASE')
  if (isOtherSyntax || isNamedByVariable) return { resourceId: realId }
  const formerResourceId = defaultResourceId(pool.options)
  // An id that differs only in its spelling stays, because Java keeps the spelling of its URL.
  return normalize(formerResourceId) === normalize(realId)
    ? { resourceId: formerResourceId }
    : { resourceId: realId, formerResourceId }
}

function normalize(resourceId: string): string {
  return unescape(resourceId).replaceAll(/[[\]]/g, '')
}
