/** The button that sends a waiting saga its event. */
import { ReasonDialog, useMessages } from '@settee/console/internal/web'
import { createSignalId, JsonField } from '@settee/durable/internal/web'
import { useState, type ReactNode } from 'react'
import type { AwaitedEvent, SagaDetail } from '../src/api.ts'
import { sagas } from './api.ts'
import { pageMessages } from './page-messages.ts'

export function SendEvent(props: {
  readonly detail: SagaDetail
  readonly awaited: AwaitedEvent
  readonly onOpen: () => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { saga, id } = props.detail
  const { step, event, hasSchema, type } = props.awaited
  // The id changes only with the data, so a request that is sent twice stores one event.
  const [{ value, signalId }, setDraft] = useState(() => draftOf(''))
  return (
    <ReasonDialog
      api={sagas}
      method="signal"
      request={{ saga, id, event, step, signalId, value: value.trim() }}
      action={t('signal', { event })}
      subject={`${saga} ${id}`}
      isPrimary
      onOpen={props.onOpen}
    >
      <p>{t('signal.hint', { step, event })}</p>
      <JsonField
        label={t('signal.value')}
        hint={t('signal.unrecorded')}
        type={type}
        value={value}
        onChange={(next) => setDraft(draftOf(next))}
      />
      <p className="toned-notice" data-tone={hasSchema ? 'calm' : 'waiting'}>
        {t(hasSchema ? 'signal.schema' : 'signal.noSchema')}
      </p>
    </ReasonDialog>
  )
}

function draftOf(value: string): { readonly value: string; readonly signalId: string } {
  return { value, signalId: createSignalId() }
}
