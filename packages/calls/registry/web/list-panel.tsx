/** A panel with a table, which is absent while it has no rows. */
import { Loaded, Panel, RecordTable, type Column } from '@settee/console/internal/web'
import type { ComponentProps, ReactNode } from 'react'

export function ListPanel<Response, Row>(props: {
  readonly title: string
  readonly query: ComponentProps<typeof Loaded<Response>>['query']
  readonly rowsOf: (response: Response) => readonly Row[]
  readonly columns: readonly Column<Row>[]
  readonly rowKey: (row: Row) => string
}): ReactNode {
  const { title, query, rowsOf, columns, rowKey } = props
  const hasFailed = query.error !== null
  if (!hasFailed && (query.data === undefined || rowsOf(query.data).length === 0)) return null
  return (
    <Panel title={title}>
      <Loaded query={query}>
        {(response) => (
          <RecordTable label={title} columns={columns} rows={rowsOf(response)} rowKey={rowKey} />
        )}
      </Loaded>
    </Panel>
  )
}
