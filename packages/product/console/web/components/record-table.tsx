/**
 * A table that is displayed as a list of cards on narrow screens, with the same markup: the style
 * sheet stacks the cells and shows each column's title as a label. The ARIA roles are explicit,
 * because `display: block` removes the implicit roles of table elements.
 */
import { useState, type ReactNode } from 'react'
import { useMessages } from '../messages/language.tsx'
import { useAddress } from '../use-address.ts'
import { Pager } from './pager.tsx'

/** A longer table has pages. Lists that the server pages have at most this many rows. */
const maxRows = 200

export interface Column<Row> {
  readonly key: string
  readonly title: string
  readonly render: (row: Row) => ReactNode
  /** The value is self-explanatory, so a card omits the column title. */
  readonly isObvious?: true
  /** Aligns numbers to the right, so that their digits line up. */
  readonly align?: 'end'
  /**
   * The position in a card: `lead` is the heading, `mark` follows the heading, and `wide` takes the
   * whole width. `fill` is like `wide`; in a table it takes the remaining width and is cut to one
   * line.
   */
  readonly place?: 'lead' | 'mark' | 'wide' | 'fill'
}

export function RecordTable<Row>(props: {
  /** The accessible name of the table, for screen readers. */
  readonly label: string
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  readonly rowKey: (row: Row) => string
}): ReactNode {
  const { t } = useMessages()
  const { columns } = props
  const count = props.rows.length
  const [page, setPage] = usePageNumber(count)
  const [from, to] = [page * maxRows, Math.min(count, (page + 1) * maxRows)]
  const rows = props.rows.slice(from, to)
  return (
    <>
      <table className="records" role="table" aria-label={props.label}>
        <thead role="rowgroup">
          <tr role="row">
            {columns.map(({ key, title, align }) => (
              <th key={key} role="columnheader" scope="col" data-align={align}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody role="rowgroup">
          {rows.map((row) => (
            <tr key={props.rowKey(row)} role="row">
              {columns.map((column) => (
                <RecordCell key={column.key} column={column} row={row} />
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      <Pager
        label={t('common.rows', { from: from + 1, to, count })}
        onPrevious={page > 0 && (() => setPage(page - 1))}
        onNext={to < count && (() => setPage(page + 1))}
      />
    </>
  )
}

/** Returns to the first page when a filter, which is part of the address, has changed the rows. */
function usePageNumber(count: number): readonly [number, (page: number) => void] {
  const address = useAddress()
  const [chosen, setChosen] = useState({ address, count, page: 0 })
  const isFiltered = chosen.address !== address && chosen.count !== count
  const page = isFiltered ? 0 : Math.max(0, Math.min(chosen.page, Math.ceil(count / maxRows) - 1))
  const setPage = (next: number): void => setChosen({ address, count, page: next })
  if (page !== chosen.page) setPage(page)
  return [page, setPage]
}

function RecordCell<Row>({ column, row }: { column: Column<Row>; row: Row }): ReactNode {
  const content = column.render(row)
  return (
    <td
      role="cell"
      data-label={column.isObvious ? undefined : column.title}
      data-align={column.align}
      data-place={column.place}
      // A card hides empty cells.
      data-empty={content === null || undefined}
    >
      <div className="cell">{content}</div>
    </td>
  )
}
