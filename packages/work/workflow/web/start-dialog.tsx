/** The dialog that starts a workflow. */
import { Choice, follow, ReasonDialog, useMessages } from '@settee/console/internal/web'
import { parseFullName } from '@settee/durable/internal/text'
import { JsonField, titleOf, useVersions } from '@settee/durable/internal/web'
import { useState, type ReactNode } from 'react'
import { linkToWorkflow, workflows } from './api.ts'
import { TextField } from './fields.tsx'
import { workflowMessages } from './messages.ts'

/** @param chosen the name, with or without a version, of the page that has the dialog. */
export function StartDialog({ chosen }: { readonly chosen: string }): ReactNode {
  const { t } = useMessages(workflowMessages)
  const versions = useVersions({ api: workflows }).data?.map(titleOf) ?? []
  const [draft, setDraft] = useState({ workflow: '', id: '', input: '' })
  const deployed = versions.map((one) => parseFullName(one).name)
  const names = [...new Set([chosen, ...deployed, draft.workflow])].filter(Boolean)
  const [existing, setExisting] = useState<{ workflow: string; id: string }>()
  if (versions.length === 0) return null
  const request = { workflow: draft.workflow, id: draft.id.trim(), input: draft.input.trim() }
  function onDone(response: unknown): void {
    if ((response as { isNew: boolean }).isNew) follow(linkToWorkflow(request))
    else setExisting(request)
  }
  return (
    <div className="head-row">
      {existing && (
        <p role="status">
          {t('start.exists')} <a href={linkToWorkflow(existing)}>{existing.id}</a>
        </p>
      )}
      <ReasonDialog
        api={workflows}
        method="start"
        request={request}
        action={t('start')}
        title={t('start')}
        isReady={request.id !== ''}
        onOpen={() => {
          // The id and the input stay from the last opening, so the workflow must stay too.
          if (draft.workflow === '') setDraft({ ...draft, workflow: names[0]! })
          setExisting(undefined)
        }}
        onDone={onDone}
      >
        <p>{t('start.hint')}</p>
        <Choice
          label={t('definition')}
          value={draft.workflow}
          options={names.map((name) => [name, name])}
          onChange={(workflow) => setDraft({ ...draft, workflow })}
        />
        <TextField label={t('id')} value={draft.id} onChange={(id) => setDraft({ ...draft, id })} />
        <JsonField
          label={t('start.input')}
          hint={t('start.unrecorded')}
          value={draft.input}
          onChange={(input) => setDraft({ ...draft, input })}
        />
      </ReasonDialog>
    </div>
  )
}
