/** The ticked rows of a list that changes while it is shown. */
import { useMessages, type Column } from '@settee/console/internal/web'
import { useState } from 'react'
import { pageMessages } from './page-messages.ts'

/** A row that has left the list loses its tick, also if it returns later. */
export function useSelection<Row>(
  rows: readonly Row[],
  nameOf: (row: Row) => string,
): { readonly selected: readonly Row[]; readonly column: Column<Row> } {
  const { t } = useMessages(pageMessages)
  const [names, setNames] = useState<readonly string[]>([])
  const selected = rows.filter((row) => names.includes(nameOf(row)))
  if (selected.length < names.length) setNames(selected.map(nameOf))
  const toggle = (name: string): void =>
    setNames(names.includes(name) ? names.filter((one) => one !== name) : [...names, name])
  const column: Column<Row> = {
    key: 'chosen',
    title: t('choose'),
    isObvious: true,
    render: (row) => (
      <input
        type="checkbox"
        aria-label={nameOf(row)}
        checked={selected.includes(row)}
        onChange={() => toggle(nameOf(row))}
      />
    ),
  }
  return { selected, column }
}
