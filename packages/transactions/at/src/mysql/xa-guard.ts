/** Lets a pool in XA mode respect the global locks of AT mode (../xa-guard.ts). */
import type {
  ApplicationSession,
  MysqlSession,
  MysqlSource,
  StatementCall,
} from '@settee/drivers/internal/mysql'
import { modeOf } from '@settee/drivers/internal/mysql-statements'
import type { Reach } from '../open-branches.ts'
import { isRefusal } from '../outside-writes.ts'
import type { ReadingPlan } from '../reads/read-tracker.ts'
import { createXaGuard, type XaGuard } from '../xa-guard.ts'
import { createAtConnection } from './at-connection.ts'
import { openMysqlDatabase, type MysqlOptions } from './mysql-resource.ts'
import { reachOfText } from './unknown-rows.ts'

export interface MysqlXaGuard extends XaGuard<MysqlSession> {
  /** Returns a function that runs a statement as a write outside of global transactions. */
  openConnection(session: ApplicationSession): (call: StatementCall) => Promise<void>
}

export function openMysqlXaGuard(options: MysqlOptions, source: MysqlSource): MysqlXaGuard {
  const { environment, resource } = openMysqlDatabase(options, source)
  async function readReach(session: MysqlSession, texts: Iterable<string>): Promise<Reach> {
    const all: Reach[] = []
    for (const text of texts) all.push(await reachOfText(session, environment.tables, text))
    return {
      changes: (name) => all.some(({ changes }) => changes(name)),
      isRelated: (name) => all.some(({ isRelated }) => isRelated(name)),
    }
  }
  async function plansOf(session: MysqlSession, text: string): Promise<readonly ReadingPlan[]> {
    const mode = modeOf(await session.state())
    try {
      return environment.planOf(text, mode).filter((one) => 'calls' in one)
    } catch (error) {
      if (!isRefusal(error)) throw error
      return []
    }
  }
  return {
    ...createXaGuard(environment, resource, {
      readReach,
      plansOf,
      hasUndoTable: (session) => environment.undoTable.exists(session),
    }),
    openConnection(session) {
      const connection = createAtConnection(environment, session)
      return async (call) => connection.handleOutside(call, await session.state())
    },
  }
}
