/** The report of `settee tx check --tables`. It prints each remedy and each note only once. */
import type { TableSupport } from '@settee/at/internal/catalog'
import { formatTable, paragraphs, section } from '@settee/boot/internal/cli'
import { wrapText } from '@settee/kit/internal'
import type { TableReport } from './read-catalog.ts'

const verbs = ['insert', 'update', 'delete'] as const

/** @param width of the terminal, in columns. */
export function renderTables({ tables, undoTableProblem }: TableReport, width: number): string {
  if (tables.length === 0) {
    return 'This login sees no application table. Check the database and the user in the URL.'
  }
  const notes = [...new Set(tables.flatMap((one) => one.notes))]
  const rows = tables.map((one) => [
    one.table,
    ...verbs.map((verb) => labelOf(one[verb])),
    one.notes
      .map((note) => notes.indexOf(note) + 1)
      .toSorted((a, b) => a - b)
      .join(', '),
  ])
  const header = ['table', 'INSERT', 'UPDATE', 'DELETE']
  const noteLines = notes.map((note, i) => wrapItem(`${i + 1}. `.padStart(6), note, width))
  const undoneCount = tables.filter((one) => verbs.every((verb) => one[verb].isUndone)).length
  return paragraphs(
    formatTable([...header, notes.length > 0 ? 'notes' : ''], rows),
    section('Notes', noteLines.join('\n')),
    ...renderRefusals(tables, width),
    undoTableProblem !== undefined &&
      section('Undo table', wrapItem('  ', undoTableProblem, width)),
    `Tables in which AT mode undoes INSERT, UPDATE and DELETE: ${undoneCount} of ${tables.length}.`,
  )
}

function labelOf(verdict: TableSupport['insert']): string {
  return verdict.isUndone ? 'undone' : verdict.isAccepted ? 'NO UNDO' : 'REFUSED'
}

/** One paragraph for each remedy. Tables that are refused for the same reason share an item. */
function renderRefusals(tables: readonly TableSupport[], width: number): readonly string[] {
  const refusals = tables.flatMap((one) =>
    verbs
      .map((verb) => ({ table: one.table, ...one[verb] }))
      .filter((verdict) => !verdict.isUndone),
  )
  return [...Map.groupBy(refusals, (one) => one.remedy)].map(([remedy, withRemedy]) => {
    const items = [...Map.groupBy(withRemedy, (one) => one.reason)].map(([reason, withReason]) => {
      const names = new Set(withReason.map((one) => one.table))
      return wrapItem('  - ', `${[...names].join(', ')}: ${reason}`, width)
    })
    const title = withRemedy[0]!.isAccepted ? 'Accepted, but not undone' : 'Refused'
    return section(title, [...items, wrapItem('  Remedy: ', remedy, width)].join('\n'))
  })
}

function wrapItem(label: string, text: string, width: number): string {
  return label + wrapText(text, width - label.length).join('\n'.padEnd(label.length + 1))
}
