/** Serves `settee tx repair-branch`. */
import type { ApiHandlers } from '@settee/boot/internal'
import type { DirtyRows, RepairChoice, TransactionDetail, txApi } from '../api.ts'
import { txError } from '../errors.ts'
import { txMessageCatalog } from '../message-catalog.ts'
import type { TxServer } from '../server.ts'
import { describeCall } from './pending-calls.ts'
import { listRepairChoices } from './repair-choices.ts'

const outcomeTexts: Readonly<Record<RepairChoice, string>> = {
  before: 'its rows are as they were before the transaction',
  after: 'its rows are as the transaction left them',
  now: 'its rows stay as they are',
}

export function createRepairHandler(
  server: TxServer,
  find: (xid: string) => TransactionDetail,
): ApiHandlers<typeof txApi.methods>['repairBranch'] {
  return async ({ xid, branchId, choice }, { by, why, describe }) => {
    const branch = find(xid).branches.find((one) => one.branchId === branchId)
    if (branch?.type === 'AT' && branch.isRepairable && !listRepairChoices(branch).includes(choice))
      throw txError('SETTEE_TX_REPAIR_REFUSED', txMessageCatalog.format('tx.choiceImpossible'))
    await server.repairBranch({ xid, branchId, choice, by, note: why })
    const transaction = find(xid)
    const message = `repaired branch ${branchId} of ${xid}: ${outcomeTexts[choice]}`
    // An XA branch ends without a call.
    if (branch!.type === 'XA') describe({ message })
    else {
      const effect = { message, ...describeRows(branch!.dirty, choice) }
      describe({
        message: `chose "${choice}" for the rows of branch ${branchId} of ${xid}`,
        pending: describeCall(transaction, { branchId, isRepair: true, effect }),
      })
    }
    return transaction
  }
}

/** Without a digest, the application does not check that it replaces the reported values. */
function describeRows(
  dirty: DirtyRows | null,
  choice: RepairChoice,
): Record<'before' | 'after', string> {
  if (dirty === null || choice === 'now') return { before: '', after: '' }
  const before = dirty.digest === undefined ? '' : formatRows(dirty, 'now')
  return { before, after: formatRows(dirty, choice) }
}

/** Formats each row as one line: `items id=9, amount=1000`. */
function formatRows({ rows, omittedRows }: DirtyRows, image: RepairChoice): string {
  const lines = rows.map((row) => {
    const cells = Object.entries(row[image] ?? {}).map(
      ([name, value]) => `${name}=${value ?? 'NULL'}`,
    )
    return `${row.tableName} ${cells.length === 0 ? 'has no row' : cells.join(', ')}`
  })
  return [...lines, ...(omittedRows > 0 ? [`… (+${omittedRows})`] : [])].join('\n')
}
