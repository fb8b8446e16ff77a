/** Lets a pool in XA mode respect the global locks of AT mode (../xa-guard.ts). */
import { outsideXid } from '@settee/drivers/internal'
import {
  sqlState,
  type ClientMode,
  type Connection,
  type PgClient,
  type PgMode,
  type PgPool,
} from '@settee/drivers/internal/postgres'
import { createXaGuard, type XaGuard } from '../xa-guard.ts'
import { AtClient } from './at-client.ts'
import { refuseEscape } from './catalog/routines.ts'
import { plansOf } from './plan.ts'
import { openPostgresDatabase, type PostgresOptions } from './postgres-resource.ts'
import { planOutside, readReach } from './unknown-rows.ts'

export interface PostgresXaGuard extends XaGuard<Connection>, Pick<PgMode, 'retryOnConflict'> {
  /** Its statements must have the xid {@link outsideXid}. */
  openClient(session: PgClient): ClientMode
  /** @throws SETTEE_TX_UNSUPPORTED_SQL if the statement may write to another server. */
  checkEscapes(session: PgClient, text: string): Promise<void>
}

export function openPostgresXaGuard(options: PostgresOptions, pool: PgPool): PostgresXaGuard {
  const { environment, resource } = openPostgresDatabase(options, pool)
  // XA mode traces the statements itself.
  const unwatched = { ...environment, watch: undefined }
  const guard = createXaGuard<Connection>(environment, resource, {
    readReach,
    hasUndoTable: async (session) => (await environment.undoTable.find(session)) !== undefined,
    async plansOf(session, text) {
      const plan = await planOutside(environment, session as PgClient, text)
      return plansOf(plan).filter((one) => 'calls' in one)
    },
  })
  return {
    ...guard,
    // A login that may not read the undo table asks the coordinator for each statement.
    hasUndoLogs: (session) =>
      guard.hasUndoLogs(session).catch((error: unknown) => {
        if (sqlState(error) !== '42501') throw error
        return true
      }),
    retryOnConflict: (_xid, attempt) => environment.retryOnConflict(outsideXid, attempt),
    openClient: (session) => new AtClient(unwatched, session),
    async checkEscapes(session, text) {
      const escape = await environment.tables.routines.findEscape(session, text)
      if (escape !== undefined) throw refuseEscape(escape)
    },
  }
}
