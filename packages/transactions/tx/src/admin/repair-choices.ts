/** The choices that can repair a branch. The API, the CLI and the console offer only these. */
import { RepairChoice, type Branch, type DirtyRow } from '../api.ts'
import { txMessageCatalog } from '../message-catalog.ts'

export function listRepairChoices({ type, dirty }: Branch): readonly RepairChoice[] {
  const hasNoImages =
    type === 'XA' ||
    dirty?.code === 'SETTEE_TX_BAD_UNDO_LOG' ||
    dirty?.message.includes(txMessageCatalog.format('at.tableChanged')) ||
    dirty?.rows.some(isLost)
  return hasNoImages ? ['now'] : RepairChoice.options
}

/** Whether the row was deleted, and the undo log has only the columns that the branch changed. */
export function isLost({ before, after, now, sql }: DirtyRow): boolean {
  return now === undefined && before !== undefined && after !== undefined && sql.before === ''
}
