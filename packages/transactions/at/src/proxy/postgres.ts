/** AT mode for a proxy, which speaks PostgreSQL's protocol on connections of its own, and for XA mode. */
import type { ClientMode, PgClient, PgPool } from '@settee/drivers/internal/postgres'
import type { Resource } from '@settee/tx/internal/resource'
import { withoutIdentity } from '../database-resource.ts'
import { AtClient } from '../postgres/at-client.ts'
import { openPostgresDatabase, type PostgresOptions } from '../postgres/postgres-resource.ts'

export { openPostgresXaGuard, type PostgresXaGuard } from '../postgres/xa-guard.ts'
export type { PostgresOptions }

export interface ProxiedPostgres {
  /** Commits and rolls back the branches of this database. */
  readonly resource: Resource
  /** Puts one of the proxy's connections under AT mode. */
  openConnection(session: PgClient): ClientMode
}

/** @param pool the model of the connections for phase two. */
export function openProxiedPostgres(options: PostgresOptions, pool: PgPool): ProxiedPostgres {
  const { environment, resource } = openPostgresDatabase(options, pool)
  return {
    resource: withoutIdentity(resource),
    openConnection: (session) => new AtClient(environment, session),
  }
}
