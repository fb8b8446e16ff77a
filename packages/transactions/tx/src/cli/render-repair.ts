/** The output for a stopped AT rollback: the rows that block it, and how to repair it. */
import { formatInstant, paragraphs, renderFields, section } from '@settee/boot/internal/cli'
import { printableLine } from '@settee/kit/internal'
import { listRepairChoices } from '../admin/repair-choices.ts'
import { findReportTime } from '../admin/report-time.ts'
import { RepairChoice, type Branch, type DirtyRow, type TransactionDetail } from '../api.ts'
import { shortenXid } from './requests.ts'

/** Values are neither cut nor wrapped, because an operator decides by them. */
export function renderDirtyRows(
  { timeline }: TransactionDetail,
  { branchId, dirty }: Branch,
): string {
  if (dirty === null) return ''
  const { message, rows, omittedRows } = dirty
  if (rows.length === 0) {
    return section(`Why branch ${branchId} cannot be undone`, renderFields({ error: message }))
  }
  const readAt = formatInstant(findReportTime(timeline, branchId) ?? null)
  return section(
    `Rows of branch ${branchId} that were changed outside the transaction`,
    paragraphs(
      renderFields({
        error: message,
        'read at': `${readAt}; "now" does not show later edits`,
        'more rows': omittedRows > 0 && omittedRows,
      }),
      ...rows.map(renderRow),
    ),
  )
}

/** A column has one line if its value is the same in all images, and otherwise one for each image. */
function renderRow(row: DirtyRow): string {
  const images = RepairChoice.options.filter((image) => row[image] !== undefined)
  const missingImages = RepairChoice.options.filter((image) => row[image] === undefined)
  const names = Object.keys({ ...row.before, ...row.after, ...row.now })
  const width = Math.max(...names.map((name) => name.length))
  const lines = names.flatMap((name) => {
    const values = images.map((image) => formatCell(row[image]?.[name]))
    const texts =
      new Set(values).size === 1
        ? values.slice(0, 1)
        : images.map((image, index) => `${image.padEnd(6)}  ${values[index]}`)
    return texts.map((text, index) => `    ${(index === 0 ? name : '').padEnd(width)}  ${text}`)
  })
  const remarks = missingImages.map((image) => `; ${image}: no row`).join('')
  return [`  ${row.sqlType} ${row.tableName}${remarks}`, ...lines]
    .map((line) => printableLine(line))
    .join('\n')
}

/** Quotes a text that would be invisible, or could be mistaken for NULL. */
function formatCell(value: string | null | undefined): string {
  if (value === undefined) return '(not recorded)'
  if (value === null) return 'NULL'
  return /^(NULL)?$|^\s|\s$/.test(value) ? JSON.stringify(value) : value
}

export function renderRepairSteps(xid: string, branch: Branch): string {
  const choices = listRepairChoices(branch)
  const id = shortenXid(xid)
  return paragraphs(
    section('To read the rows again and retry the rollback', `  settee tx retry ${id}`),
    section(
      'If it stops again, choose the values for the rows that block it',
      `  settee tx repair-branch ${id} ${branch.branchId} CHOICE --why TEXT`,
    ),
    renderFields({
      before:
        choices.includes('before') &&
        'Restore the values from before the branch. The outside change is lost.',
      after:
        choices.includes('after') &&
        "Restore the values that the branch wrote. The outside change is lost, and the transaction's change is not undone.",
      now: 'Keep what is in the database, including later edits. The transaction\'s change is not undone. A row that equals "after" again is rolled back.',
    }),
  )
}
