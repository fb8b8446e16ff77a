/** Adds what the resource manager needs to choose among the pools of a SQL server. */
import { runOutside } from '@settee/drivers/internal'
import { messageOf } from '@settee/kit/internal'
import {
  decodeRepairDigest,
  type DatabaseResource,
  type Resource,
} from '@settee/tx/internal/resource'
import type { BranchEnvironment } from './branch.ts'
import type { DirtyReport } from './dirty-report.ts'
import { loadUndo } from './load-undo.ts'
import type { UndoDialect } from './undo-branch.ts'
import { watchUndoLog } from './watch.ts'

interface DatabaseParts extends Pick<DatabaseResource, 'identity' | 'formerResourceId'> {
  readonly environment: BranchEnvironment
  readonly onDirty?: (report: DirtyReport) => void
  /** @param rethrow must handle the rejection of each statement. */
  readonly createDialect: (rethrow: (error: unknown) => never) => UndoDialect
}

export function withIdentity(resource: Resource, parts: DatabaseParts): DatabaseResource {
  const { environment, identity, formerResourceId } = parts
  const createDialect = (denials: unknown[] = []): UndoDialect =>
    parts.createDialect((error) => {
      if (identity.isDenied(error)) denials.push(error)
      throw error
    })
  return {
    ...resource,
    identity,
    formerResourceId,
    async holdsBranch(xid, branchId) {
      let hasLog = false
      await runOutside(() =>
        createDialect().inTransaction(async (work) => {
          // A rollback marker proves nothing, because earlier releases write one in any database.
          hasLog = (await work.select({ xid, branchId }))?.isRollbackMarker === false
        }),
      )
      return hasLog
    },
    rollBackAsOtherLogin(xid, branchId, choice, data) {
      const denials: unknown[] = []
      const onDirty = (report: DirtyReport): void => {
        // A dialect may work around a denial, so only the one that the report quotes counts.
        const denial = denials.find((one) => report.error.message.includes(messageOf(one)))
        if (denial !== undefined) throw denial
        parts.onDirty?.(report)
      }
      const undo = async () =>
        (await loadUndo()).undoBranch(
          environment,
          createDialect(denials),
          { xid, branchId },
          { onDirty, choice, digest: decodeRepairDigest(data) },
        )
      return watchUndoLog(environment, 'apply', () => runOutside(undo))
    },
  }
}

/** For a proxy. Its ids name a shard instead of an address, and it chooses the shard's server itself. */
export function withoutIdentity(resource: Resource): Resource {
  const { identity: _, ...plainResource } = resource as DatabaseResource
  return plainResource
}
