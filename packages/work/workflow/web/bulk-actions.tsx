/** The selection of a list of workflows, and the actions on it. */
import { useMessages } from '@settee/console/internal/web'
import { useFrozenInDialog, type ListFilter } from '@settee/durable/internal/web'
import { useState, type ReactNode } from 'react'
import type { BulkResult, WorkflowView } from '../src/api.ts'
import { countOutcomes, pathOf } from '../src/bulk-outcomes.ts'
import { BulkDialog, type BulkAction } from './bulk-dialog.tsx'
import { Omissions } from './bulk-preview.tsx'
import { workflowMessages } from './messages.ts'

/** All that match the filter, or the paths of some rows. */
export type Selection = 'all' | ReadonlySet<string>

interface SelectionProps {
  readonly rows: readonly WorkflowView[]
  readonly selection: Selection
  readonly onSelect: (selection: Selection) => void
}

const pathOfRow = (row: WorkflowView): string =>
  pathOf({ ...row, run: row.endedAt === null ? undefined : row.run })

function listTicked({ rows, selection }: SelectionProps): readonly WorkflowView[] {
  return rows.filter((row) => selection === 'all' || selection.has(pathOfRow(row)))
}

/** Unticking a row of "all" leaves the other rows of the page. */
export function RowChoice(props: SelectionProps & { readonly row: WorkflowView }): ReactNode {
  const { t } = useMessages(workflowMessages)
  const paths = new Set(listTicked(props).map(pathOfRow))
  const path = pathOfRow(props.row)
  return (
    <input
      type="checkbox"
      aria-label={t('select', { id: props.row.id })}
      checked={paths.has(path)}
      onChange={() => props.onSelect(paths.symmetricDifference(new Set([path])))}
    />
  )
}

export function BulkActions(props: SelectionProps & { readonly filter: ListFilter }): ReactNode {
  const { t } = useMessages(workflowMessages)
  // The rows leave the list while an action runs.
  const [shown, onOpen] = useFrozenInDialog(props)
  const { rows, filter, selection, onSelect } = shown
  const [result, setResult] = useState<BulkResult['items']>()
  const ticked = listTicked(shown)
  const isAll = selection === 'all'
  const isPageSelected = rows.length > 0 && ticked.length === rows.length
  const target = isAll ? filter : { workflow: '', ids: ticked.map(pathOfRow) }
  const awaitedEvents = [...new Set(ticked.flatMap((one) => one.awaitedEvents))]
  return (
    <>
      <div className="head-row workflow-bulk" hidden={rows.length === 0}>
        <label>
          <input
            type="checkbox"
            checked={isPageSelected}
            onChange={() => onSelect(new Set(isPageSelected ? [] : rows.map(pathOfRow)))}
          />
          {t('bulk.page')}
        </label>
        {filter['workflow'] && filter['only'] ? (
          <label>
            <input
              type="checkbox"
              checked={isAll}
              onChange={() => onSelect(isAll ? new Set() : 'all')}
            />
            {t('bulk.filter')}
          </label>
        ) : null}
        {isAll || ticked.length === 0 ? null : (
          <span className="quiet">{t('bulk.selected', { count: ticked.length })}</span>
        )}
        {listActions(ticked).map((action) => (
          <BulkDialog
            key={action}
            {...{ action, target, awaitedEvents, onOpen }}
            onProgress={setResult}
            onDone={() => onSelect(new Set())}
          />
        ))}
      </div>
      {result && <Report items={result} />}
    </>
  )
}

function listActions(rows: readonly WorkflowView[]): readonly BulkAction[] {
  if (rows.length === 0) return []
  const hasOpen = rows.some(({ endedAt }) => endedAt === null)
  return hasOpen ? ['retry', 'signal', 'cancel', 'dismiss', 'terminate'] : ['retry', 'dismiss']
}

function Report({ items }: { readonly items: BulkResult['items'] }): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { done, refused } = countOutcomes(items)
  return (
    <div
      role="status"
      className="toned-notice durable-text"
      data-tone={refused === 0 ? 'good' : 'waiting'}
    >
      <p>{t('bulk.done', { done, refused })}</p>
      <Omissions items={items} />
    </div>
  )
}
