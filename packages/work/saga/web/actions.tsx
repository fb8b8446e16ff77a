/**
 * Buttons for the operator actions that are available now. Each dialog explains the consequences.
 */
import { EraseButton, ReasonDialog, useMessages } from '@settee/console/internal/web'
import { undoSuffix } from '@settee/durable/internal/text'
import { DismissReportButton, stepLabel, useFrozenInDialog } from '@settee/durable/internal/web'
import { Input } from 'antd'
import { useState, type ReactNode } from 'react'
import type { Offer, SagaDetail } from '../src/api.ts'
import { sagas } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { SendEvent } from './send-event.tsx'

export function labelKeyOf(action: string, step: string) {
  if (action === 'dismiss') return action
  if (action === 'skip') return step.endsWith(undoSuffix) ? 'skipUndo' : action
  if (action === 'forward') return step === '' ? 'revive' : action
  return step === '' ? 'compensate' : 'repeat'
}

export function Actions(props: { readonly detail: SagaDetail }): ReactNode {
  const [detail, freeze] = useFrozenInDialog(props.detail)
  const { offers, awaitedEvents } = detail
  return (
    <div className="head-row head-row-end durable-actions">
      {awaitedEvents.map((awaited) => (
        <SendEvent key={awaited.step} detail={detail} awaited={awaited} onOpen={freeze} />
      ))}
      {offers.map((offer) => (
        <ActionButton
          key={offer.action + offer.step}
          detail={detail}
          offer={offer}
          onOpen={freeze}
        />
      ))}
      {detail.isReported ? (
        <DismissReportButton api={sagas} request={{ saga: detail.saga, id: detail.id }} />
      ) : null}
      {detail.endedAt === null ? null : (
        <EraseButton
          api={sagas}
          request={{ saga: detail.saga, id: detail.id }}
          id={detail.id}
          isErased={detail.isErased}
        />
      )}
    </div>
  )
}

function ActionButton(props: {
  readonly detail: SagaDetail
  readonly offer: Offer
  readonly onOpen: () => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { saga, id, finalStep } = props.detail
  const { action, step, writes } = props.offer
  const [result, setResult] = useState('')
  const labelKey = labelKeyOf(action, step)
  const values = { step: stepLabel(t, step) }
  return (
    <ReasonDialog
      api={sagas}
      method={action}
      request={{
        saga,
        id,
        ...(action !== 'dismiss' && { step }),
        ...(result.trim() && { result }),
      }}
      action={t(labelKey, values)}
      subject={`${saga} ${id}`}
      isPrimary={action === 'forward' || labelKey === 'repeat'}
      onOpen={() => {
        props.onOpen()
        setResult('')
      }}
    >
      <p>{t(`${labelKey}.hint`, values)}</p>
      {labelKey === 'compensate' && finalStep !== '' ? (
        <p className="toned-notice" data-tone="bad">
          {t('compensate.final', { step: finalStep })}
        </p>
      ) : null}
      {writes.length === 0 ? null : (
        <div>
          <label>
            {t('result')}
            <Input
              value={result}
              spellCheck={false}
              onChange={({ target }) => setResult(target.value)}
            />
          </label>
          <p className="quiet">
            {t(writes.length > 1 ? 'result.many' : 'result.one', { names: writes.join(', ') })}
          </p>
        </div>
      )}
    </ReasonDialog>
  )
}
