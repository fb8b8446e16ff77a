/** The buttons for the actions on one workflow. Each dialog explains the consequences. */
import { EraseButton, follow, ReasonDialog, useMessages } from '@settee/console/internal/web'
import {
  DismissReportButton,
  JsonField,
  stepLabel,
  useFrozenInDialog,
} from '@settee/durable/internal/web'
import { useState, type ReactNode } from 'react'
import type { Offer, WorkflowDetail } from '../src/api.ts'
import { linkToWorkflow, workflows } from './api.ts'
import { CheckField, EventFields, isEventReady } from './fields.tsx'
import { workflowMessages } from './messages.ts'

interface ActionProps {
  readonly detail: WorkflowDetail
  readonly onOpen: () => void
}

export function Actions(props: { readonly detail: WorkflowDetail }): ReactNode {
  const [detail, onOpen] = useFrozenInDialog(props.detail)
  const offers = detail.offers.filter(({ action }) => action !== 'retry' || !detail.retry)
  const takesEvents = detail.offers.some(({ action }) => action === 'terminate')
  return (
    <div className="head-row head-row-end durable-actions">
      {detail.retry ? <RetryButton detail={detail} onOpen={onOpen} /> : null}
      {takesEvents ? <SendEvent detail={detail} onOpen={onOpen} /> : null}
      {offers.map((offer) => (
        <OfferButton key={offer.action + offer.step} {...{ detail, offer, onOpen }} />
      ))}
      {detail.isReported ? (
        <DismissReportButton
          api={workflows}
          request={{ workflow: detail.workflow, id: detail.id }}
        />
      ) : null}
      {detail.endedAt !== null && (detail.isLatest || detail.isErased) ? (
        <EraseButton
          api={workflows}
          request={{ workflow: detail.workflow, id: detail.id }}
          id={detail.id}
          isErased={detail.isErased}
        />
      ) : null}
    </div>
  )
}

function RetryButton({ detail, onOpen }: ActionProps): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { workflow, id } = detail
  const { from, hasRefused, risk } = detail.retry!
  const consent = useRetryConsent(detail)
  return (
    <ReasonDialog
      api={workflows}
      method="retry"
      request={{ workflow, id, ...consent.fields, ...(risk !== undefined && { acceptRisk: true }) }}
      action={t('bulk.retry')}
      subject={`${workflow} ${id}`}
      isPrimary={detail.isDismissed !== true}
      isReady={consent.isGiven}
      onOpen={() => {
        onOpen()
        consent.reset()
      }}
      onDone={() => follow(linkToWorkflow(detail))}
    >
      <p>{from === '' ? t('retry.wake') : t('retry.continue', { step: from })}</p>
      {risk === undefined ? null : (
        <p className="toned-notice" data-tone="waiting">
          {t.text(risk)}
        </p>
      )}
      {hasRefused ? (
        <p className="toned-notice" data-tone="waiting">
          {t('retry.refused')}
        </p>
      ) : null}
      {consent.dismissalChoice}
      {from !== '' && risk === undefined ? consent.riskChoice : null}
      {detail.parent && detail.endedAt !== null ? <p>{t('rewind.parent')}</p> : null}
    </ReasonDialog>
  )
}

/** Without these choices, the control plane refuses a retry that may repeat work, and says why. */
function useRetryConsent({ isDismissed = false }: WorkflowDetail) {
  const { t } = useMessages(workflowMessages)
  const none = { acceptRisk: false, includeDismissed: false }
  const [fields, setFields] = useState(none)
  return {
    fields,
    isGiven: fields.includeDismissed || !isDismissed,
    reset: () => setFields(none),
    riskChoice: (
      <CheckField
        label={t('rewind.acceptRisk')}
        isChecked={fields.acceptRisk}
        onChange={(acceptRisk) => setFields({ ...fields, acceptRisk })}
      />
    ),
    dismissalChoice: isDismissed && (
      <div className="toned-notice" data-tone="bad">
        <p>{t('wasDismissed')}</p>
        <CheckField
          label={t('retry.includeDismissed')}
          isChecked={fields.includeDismissed}
          onChange={(includeDismissed) => setFields({ ...fields, includeDismissed })}
        />
      </div>
    ),
  }
}

function SendEvent({ detail, onOpen }: ActionProps): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { workflow, id, awaitedEvents, waits } = detail
  const [draft, setDraft] = useState({ event: '', value: '', early: false })
  // If that wait times out while the dialog is open, the event must not reach a later one.
  const wait = waits.find(
    ({ kind, event }) => kind === 'event' && event.split(', ').includes(draft.event),
  )
  return (
    <ReasonDialog
      api={workflows}
      method="signal"
      request={{ workflow, id, ...draft, value: draft.value.trim(), step: wait?.step }}
      action={t('send')}
      subject={`${workflow} ${id}`}
      isPrimary={awaitedEvents.length > 0 && !detail.retry}
      isReady={isEventReady(draft, awaitedEvents)}
      onOpen={() => {
        onOpen()
        setDraft({ event: awaitedEvents[0] ?? '', value: '', early: false })
      }}
    >
      <EventFields
        draft={draft}
        awaitedEvents={awaitedEvents}
        eventTypes={detail.eventTypes}
        onChange={setDraft}
      />
    </ReasonDialog>
  )
}

function labelKeyOf({ action, step }: Offer) {
  if (action === 'retry') return step === '' ? 'revive' : action
  if (action === 'cancel' && step !== '')
    return step.startsWith('child(') ? 'cancelChild' : 'cancelPivot'
  return action === 'skip' && step.endsWith('!undo') ? 'skipUndo' : action
}

function OfferButton({
  detail,
  offer,
  onOpen,
}: ActionProps & { readonly offer: Offer }): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { workflow, id } = detail
  const { action, step } = offer
  const [result, setResult] = useState('')
  const labelKey = labelKeyOf(offer)
  const values = { step: stepLabel(t, step) }
  return (
    <ReasonDialog
      api={workflows}
      method={action}
      request={{
        workflow,
        id,
        ...(step !== '' && (action === 'withdraw' ? { event: step } : { step })),
        ...(result.trim() !== '' && { result }),
        ...(action === 'terminate' && { withoutCleanUp: true }),
      }}
      action={t(labelKey, values)}
      subject={`${workflow} ${id}`}
      isPrimary={action === 'retry'}
      onOpen={() => {
        onOpen()
        setResult('')
      }}
    >
      <p>{t(`${labelKey}.hint`, values)}</p>
      {labelKey === 'skip' && !step.startsWith('sleep(') ? (
        <JsonField
          label={t('result')}
          hint={t('skip.result')}
          value={result}
          onChange={setResult}
        />
      ) : null}
    </ReasonDialog>
  )
}

export function RewindButton(props: {
  readonly detail: WorkflowDetail
  readonly step: string
}): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { detail, step } = props
  const { workflow, id } = detail
  const consent = useRetryConsent(detail)
  return (
    <ReasonDialog
      api={workflows}
      method="retry"
      request={{ workflow, id, step, ...consent.fields }}
      action={t('rewind')}
      subject={`${workflow} ${id}`}
      isReady={consent.isGiven}
      onOpen={consent.reset}
      onDone={() => follow(linkToWorkflow(detail))}
    >
      <p>{t('rewind.hint', { step })}</p>
      {consent.dismissalChoice}
      {consent.riskChoice}
      {detail.parent && detail.endedAt !== null ? <p>{t('rewind.parent')}</p> : null}
    </ReasonDialog>
  )
}
