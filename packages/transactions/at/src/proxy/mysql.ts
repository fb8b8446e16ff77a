/** AT mode for a proxy, which speaks MySQL's protocol on connections of its own, and for XA mode. */
import type { ApplicationSession, AtConnection, MysqlSource } from '@settee/drivers/internal/mysql'
import { modeOf } from '@settee/drivers/internal/mysql-statements'
import type { Resource } from '@settee/tx/internal/resource'
import { withoutIdentity } from '../database-resource.ts'
import { createAtConnection } from '../mysql/at-connection.ts'
import { openMysqlDatabase, type MysqlOptions } from '../mysql/mysql-resource.ts'

export { isDriverTimeout } from '../mysql/local-branch.ts'
export { openMysqlXaGuard, type MysqlXaGuard } from '../mysql/xa-guard.ts'
export type { MysqlOptions }

export interface ProxiedMysql {
  /** Commits and rolls back the branches of this database. */
  readonly resource: Resource
  /** Puts one of the proxy's connections under AT mode. */
  openConnection(session: ApplicationSession): AtConnection
  /**
   * Whether AT mode leaves the statement alone, so that the proxy can send it as it is.
   * @throws SETTEE_TX_UNSUPPORTED_SQL if it reaches a function that may write.
   */
  passesThrough(session: ApplicationSession, text: string): Promise<boolean>
}

/** @param source connections for phase two. */
export function openProxiedMysql(options: MysqlOptions, source: MysqlSource): ProxiedMysql {
  const { environment, resource } = openMysqlDatabase(options, source)
  return {
    resource: withoutIdentity(resource),
    openConnection: (session) => createAtConnection(environment, session),
    async passesThrough(session, text) {
      const [plan] = environment.planOf(text, modeOf(await session.state()))
      if (plan?.kind !== 'PASS') return plan === undefined
      await environment.routines.check(session, plan.names)
      return true
    },
  }
}
