/** The fields that the dialogs for workflows share. */
import { useMessages } from '@settee/console/internal/web'
import { JsonField } from '@settee/durable/internal/web'
import { Input } from 'antd'
import { useId, type ReactNode } from 'react'
import type { WorkflowDetail } from '../src/api.ts'
import { workflowMessages } from './messages.ts'

export interface EventDraft {
  readonly event: string
  readonly value: string
  /** The operator has confirmed an event that nothing waits for. */
  readonly early: boolean
}

export function isEventReady(
  { event, early }: EventDraft,
  awaitedEvents: readonly string[],
): boolean {
  return event !== '' && (early || awaitedEvents.includes(event))
}

export function TextField(props: {
  readonly label: string
  readonly value: string
  readonly suggestions?: readonly string[]
  readonly onChange: (value: string) => void
}): ReactNode {
  const listId = useId()
  return (
    <label>
      {props.label}
      <Input
        list={listId}
        value={props.value}
        spellCheck={false}
        onChange={({ target }) => props.onChange(target.value)}
      />
      <datalist id={listId}>
        {props.suggestions?.map((one) => (
          <option key={one} value={one} />
        ))}
      </datalist>
    </label>
  )
}

export function EventFields(props: {
  readonly draft: EventDraft
  readonly awaitedEvents: readonly string[]
  readonly eventTypes?: WorkflowDetail['eventTypes']
  readonly onChange: (draft: EventDraft) => void
}): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { draft, onChange } = props
  return (
    <>
      <p>{t('send.hint')}</p>
      <TextField
        label={t('send.event')}
        value={draft.event}
        suggestions={props.awaitedEvents}
        onChange={(event) => onChange({ ...draft, event: event.trim(), early: false })}
      />
      {draft.event === '' || props.awaitedEvents.includes(draft.event) ? null : (
        <div className="toned-notice" data-tone="waiting">
          <p>
            {props.awaitedEvents.length === 0
              ? t('send.noneAwaited')
              : t('send.notAwaited', {
                  event: draft.event,
                  awaited: props.awaitedEvents.join(', '),
                })}
          </p>
          <CheckField
            label={t('send.early')}
            isChecked={draft.early}
            onChange={(early) => onChange({ ...draft, early })}
          />
        </div>
      )}
      <JsonField
        label={t('signal.value')}
        hint={t('signal.unrecorded')}
        type={props.eventTypes?.find(({ event }) => event === draft.event)?.type}
        value={draft.value}
        onChange={(value) => onChange({ ...draft, value })}
      />
      {draft.value.trim() === '' ? (
        <p className="toned-notice" data-tone="waiting">
          {t('send.noData')}
        </p>
      ) : null}
    </>
  )
}

export function CheckField(props: {
  readonly label: string
  readonly isChecked: boolean
  readonly onChange: (isChecked: boolean) => void
}): ReactNode {
  const { label, isChecked, onChange } = props
  return (
    <label className="workflow-choice">
      <input type="checkbox" checked={isChecked} onChange={() => onChange(!isChecked)} />
      {label}
    </label>
  )
}
