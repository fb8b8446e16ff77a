/** The dialog of a bulk action. It acts on exactly the workflows that its preview has counted. */
import { ReasonDialog, useMessages } from '@settee/console/internal/web'
import { groupLabel } from '@settee/durable/internal/web'
import { useRef, useState, type ReactNode } from 'react'
import { workflowsPerRequest, type BulkResult } from '../src/api.ts'
import { isApplied, listSelected } from '../src/bulk-outcomes.ts'
import { workflows } from './api.ts'
import { BulkPreview, type Preview } from './bulk-preview.tsx'
import { CheckField, EventFields, isEventReady, TextField } from './fields.tsx'
import { workflowMessages } from './messages.ts'

export type BulkAction = 'retry' | 'signal' | 'cancel' | 'dismiss' | 'terminate'
type Items = BulkResult['items']

interface DialogProps {
  readonly action: BulkAction
  /** A filter, or `ids`. */
  readonly target: Readonly<Record<string, unknown>>
  readonly awaitedEvents: readonly string[]
  readonly onOpen: () => void
  readonly onProgress: (items: Items) => void
  readonly onDone: () => void
}

const emptyDraft = {
  event: '',
  value: '',
  early: false,
  step: '',
  acceptRisk: false,
  includeDismissed: false,
  includeRefused: false,
  includeChildren: false,
}
type Draft = typeof emptyDraft

export function BulkDialog(props: DialogProps): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { action, target, awaitedEvents } = props
  const [draft, setDraft] = useState(emptyDraft)
  const [preview, setPreview] = useState<Preview>()
  const handled = useRef<Items>([])
  const { value, ...options } = { ...draft, action, step: draft.step.trim() }
  const isComplete = action !== 'signal' || isEventReady(draft, awaitedEvents)
  const question = JSON.stringify({ ...target, ...options })
  const items = preview?.question === question ? preview.items : undefined
  const paths = listSelected(items ?? [])
  const requestFrom = (index: number) => ({
    ...options,
    value: value.trim(),
    withoutCleanUp: action === 'terminate',
    workflow: '',
    ids: paths.slice(index, index + workflowsPerRequest),
  })
  const label = t(action === 'dismiss' ? action : `bulk.${action}`)
  return (
    <ReasonDialog
      api={workflows}
      method="bulk"
      request={requestFrom(0)}
      action={label}
      title={items ? t(`bulk.${action}.title`, { count: paths.length }) : label}
      isPrimary={action === 'retry'}
      nextRequest={(response, request) => {
        const index = paths.indexOf((request['ids'] as string[])[0]!)
        const earlier = index === 0 ? items!.filter((one) => !isApplied(one)) : handled.current
        handled.current = [...earlier, ...(response as BulkResult).items]
        props.onProgress(handled.current)
        const next = index + workflowsPerRequest
        return next < paths.length ? requestFrom(next) : undefined
      }}
      isReady={paths.length > 0}
      onOpen={() => {
        props.onOpen()
        setDraft(
          action === 'signal' ? { ...emptyDraft, event: awaitedEvents[0] ?? '' } : emptyDraft,
        )
        setPreview(undefined)
      }}
      onDone={props.onDone}
    >
      {'ids' in target ? null : <FilterSummary filter={target} />}
      {isComplete ? <BulkPreview key={question} question={question} onLoaded={setPreview} /> : null}
      <Options {...{ action, draft, awaitedEvents }} onChange={setDraft} />
    </ReasonDialog>
  )
}

function FilterSummary({ filter }: { readonly filter: DialogProps['target'] }): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { workflow, only, ...rest } = filter
  const others = Object.entries(rest)
    .filter(([, value]) => value)
    .map(([name, value]) => t.orElse(name, `bulk.filter.${name}`, { value: String(value) }))
  const parts = [String(workflow), groupLabel(t, String(only)), ...others]
  return <p className="durable-text">{t('bulk.matching', { filter: parts.join(' · ') })}</p>
}

function Options(
  props: Pick<DialogProps, 'action' | 'awaitedEvents'> & {
    readonly draft: Draft
    readonly onChange: (draft: Draft) => void
  },
): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { action, draft, awaitedEvents } = props
  const change = (fields: Partial<Draft>): void => props.onChange({ ...draft, ...fields })
  if (action === 'signal') return <EventFields {...{ draft, awaitedEvents }} onChange={change} />
  if (action !== 'retry') return <p>{t(`bulk.${action}.hint`)}</p>
  const step = draft.step.trim()
  const inclusions = step === '' ? (['includeRefused', 'includeChildren'] as const) : []
  return (
    <>
      <TextField
        label={t('bulk.step')}
        value={draft.step}
        // Accepting the risks of one kind of retry says nothing about those of another.
        onChange={(next) => change({ step: next, acceptRisk: false })}
      />
      <p>{step ? t('rewind.hint', { step }) : t('bulk.retry.hint')}</p>
      {(['includeDismissed', ...inclusions, 'acceptRisk'] as const).map((name) => (
        <CheckField
          key={name}
          label={t(name === 'acceptRisk' && step ? 'rewind.acceptRisk' : `bulk.${name}`)}
          isChecked={draft[name]}
          onChange={(isChecked) => change({ [name]: isChecked })}
        />
      ))}
    </>
  )
}
