/** The list of workflows with its bulk actions, and their panel for an application. */
import { useMessages, type PageProps } from '@settee/console/internal/web'
import { DefinitionsPage, InstanceList, VersionsPanel } from '@settee/durable/internal/web'
import type { KindView } from '@settee/durable/internal/web'
import { useState, type ReactNode } from 'react'
import { groups, type WorkflowView } from '../src/api.ts'
import { linkToWorkflow, workflows } from './api.ts'
import { BulkActions, RowChoice, type Selection } from './bulk-actions.tsx'
import { workflowMessages } from './messages.ts'
import { StartDialog } from './start-dialog.tsx'
import { workflowSnippet } from './snippet.ts'
import './section.css'

export const kind: KindView = {
  name: 'workflow',
  api: workflows,
  messages: workflowMessages,
  groups,
  snippet: workflowSnippet,
}

/** The id of an ended workflow may have a later run. */
const pageOf = (one: WorkflowView) =>
  linkToWorkflow(one, one.endedAt === null ? {} : { run: one.run })

export function WorkflowsPage({ fields }: PageProps): ReactNode {
  // A selection belongs to one page of one filter.
  const address = JSON.stringify(fields)
  const none: Selection = new Set()
  const [state, setState] = useState<{ address: string; selection: Selection }>()
  const selection = state?.address === address ? state.selection : none
  const onSelect = (next: Selection): void => setState({ address, selection: next })
  const { t } = useMessages(workflowMessages)
  const list = (
    <InstanceList
      kind={kind}
      fields={fields}
      limit={50}
      pageOf={pageOf}
      extraFilter={{ field: 'awaits', label: t('awaits') }}
      renderMark={(row, rows) => <RowChoice {...{ row, rows, selection, onSelect }} />}
      renderActions={(rows, filter) => (
        <BulkActions key={address} {...{ rows, filter, selection, onSelect }} />
      )}
    />
  )
  const chosen = fields['workflow'] ?? ''
  const actions = <StartDialog key={chosen} chosen={chosen} />
  return <DefinitionsPage kind={kind} fields={fields} list={list} actions={actions} />
}

export function ApplicationPanel({ fields }: PageProps): ReactNode {
  return <VersionsPanel kind={kind} fields={fields} />
}
