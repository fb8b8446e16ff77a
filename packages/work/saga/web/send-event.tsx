/** The button that sends a waiting saga its event. */
import { ReasonDialog, useMessages } from '@settee/console/internal/web'
import { JsonField } from '@settee/durable/internal/web'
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
  const [value, setValue] = useState('')
  return (
    <ReasonDialog
      api={sagas}
      method="signal"
      request={{ saga, id, event, step, value: value.trim() }}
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
        onChange={setValue}
      />
      <p className="toned-notice" data-tone={hasSchema ? 'calm' : 'waiting'}>
        {t(hasSchema ? 'signal.schema' : 'signal.noSchema')}
      </p>
    </ReasonDialog>
  )
}
