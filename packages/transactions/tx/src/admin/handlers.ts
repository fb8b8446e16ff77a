/** Serves the coordinator's admin API. */
import { bootError, type ApiHandlers, type OutcomeSource } from '@settee/boot/internal'
import { explainNotFound, parseTimeRange } from '@settee/boot/internal/archive'
import { isSameOrphan, type TransactionDetail, type txApi } from '../api.ts'
import { statusOf } from '../core/coordinator.ts'
import { countTransactions, describeTransaction } from '../core/read-model.ts'
import { summarize, viewTransaction } from '../core/read-model.ts'
import { previewReserved } from '../core/reserved-begin.ts'
import { isTimedOut } from '../core/transaction.ts'
import { GlobalStatus, nameOf } from '../protocol/status.ts'
import type { TxServer } from '../server.ts'
import type { OrphanKey } from '../server/orphaned-branches.ts'
import { findArchived, searchTransactions, type TransactionArchive } from './archive.ts'
import { describeCall, findCallOutcome, type PendingCall } from './pending-calls.ts'
import { createRepairHandler } from './repair.ts'
import { describeFailingBranch, listStuckBranches, pageStuckBranches } from './stuck-branches.ts'
import type { Throughput } from './throughput.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import { listWaits } from './waits.ts'

type Handlers = ApiHandlers<typeof txApi.methods>

/**
 * @param stuckBefore returns a time; a branch that has been failing since that time or earlier is
 *   stuck.
 */
export function createHandlers(
  server: TxServer,
  archive: TransactionArchive,
  throughput: Throughput,
  stuckBefore: () => number,
): Omit<Handlers, 'erase'> {
  const findFailingBranch = (xid: string, branchId?: string) => {
    const transaction = server.state.transactions.get(xid)
    return transaction && describeFailingBranch(transaction, stuckBefore(), branchId)
  }
  const find = (xid: string): TransactionDetail => {
    const detail = describeTransaction(server.state, xid, server.schedule)
    if (detail === null) {
      throw bootError(
        'SETTEE_HTTP_NOT_FOUND',
        txMessageCatalog.format('tx.unknownTransaction', { xid }),
      )
    }
    const failingBranch = findFailingBranch(xid)
    return failingBranch === undefined ? detail : { ...detail, failingBranch }
  }
  return {
    overview: () => ({
      counts: countTransactions(server.state, server.lockWaiterCount, throughput.atStart),
      waits: listWaits(server.state),
      series: throughput.points,
    }),
    ...createSearchHandlers(server, archive, find),
    repairBranch: createRepairHandler(server, find),
    stuck: (request) => pageStuckBranches(listStuckBranches(server.state, stuckBefore()), request),
    async retry({ xid }, { by, why, describe }) {
      const before = find(xid)
      await server.retryTransaction({ xid, by, note: why })
      const after = describeTransaction(server.state, xid, server.schedule) ?? before
      const { branchId = '' } = before.failingBranch ?? {}
      describe({
        message: `retried the failing branch of ${xid}`,
        pending: describeCall(after, { branchId, isRepair: false, effect: {} }),
      })
      return after
    },
    async resolve({ xid, branchId }, { by, why, describe }) {
      // Read the branch first, because the coordinator drops a branch's data when its transaction
      // ends.
      const branch = findFailingBranch(xid, branchId)
      await server.resolveBranch({ xid, branchId, by, note: why })
      const { direction, resourceId, lastError, data, manualStep } = branch!
      describe({
        message: `manually resolved the ${direction} of branch ${branchId} ("${resourceId}") of ${xid}`,
        before: `${lastError}\n${data}`.trim(),
        after: manualStep,
      })
      const status = nameOf(GlobalStatus, statusOf(server.state, xid))
      return { xid, status, branchId, resourceId, data, manualStep }
    },
    orphans: () => server.orphans,
    async settleOrphan({ choice, ...orphan }, { describe }) {
      // A branch that was kept has no undo log any more, so undoing it would seem to succeed.
      if (!server.orphans.some((one) => isSameOrphan(one, orphan)))
        throw bootError(
          'SETTEE_HTTP_NOT_FOUND',
          txMessageCatalog.format('tx.unknownOrphan', orphan),
        )
      await server.settleOrphan(orphan, choice)
      describe({ message: describeOrphanDecision(orphan, choice) })
      return server.orphans
    },
  }
}

/** The handlers that also read the archive. */
function createSearchHandlers(
  server: TxServer,
  archive: TransactionArchive,
  findInMemory: (xid: string) => TransactionDetail,
): Pick<Handlers, 'transactions' | 'transaction'> {
  const { state, schedule } = server
  return {
    async transactions(request) {
      const query = { ...request, ...parseTimeRange(request, server.now()) }
      const { items, next } = await searchTransactions(state, archive, query)
      return {
        items: items.map((transaction) => summarize(transaction, schedule)),
        next: next === undefined ? null : String(next.order),
        historyLimit: state.limits.maxFinishedTransactions,
        archive: await archive.status(),
      }
    },
    async transaction({ xid }) {
      if (state.transactions.has(xid) || state.finished(xid) !== undefined) return findInMemory(xid)
      const now = server.now()
      const reserved = previewReserved(state, { xid, now })
      if (reserved && !isTimedOut(reserved, now)) return viewTransaction(reserved, schedule)
      const page = await findArchived(archive, xid)
      const [archived] = page.items
      if (archived !== undefined)
        return { ...viewTransaction(archived, schedule), isArchived: true }
      const message = txMessageCatalog.format('tx.unknownTransaction', { xid })
      throw await explainNotFound(archive, page, message)
    },
  }
}

/** Returns the `findOutcome` of the module. */
export function createOutcomeFinder(
  { state, schedule }: TxServer,
  archive: TransactionArchive,
): OutcomeSource['findOutcome'] {
  return async (_change, details) => {
    const call = details as PendingCall
    const known = state.transactions.get(call.xid) ?? state.finished(call.xid)
    const transaction = known ?? (await findArchived(archive, call.xid)).items[0]
    return findCallOutcome(transaction && viewTransaction(transaction, schedule), call)
  }
}

function describeOrphanDecision({ xid, resourceId }: OrphanKey, choice: 'undo' | 'keep'): string {
  const verb = choice === 'undo' ? 'undid' : 'kept'
  return `${verb} the change of the lost transaction ${xid} in "${resourceId}"`
}
