/** One page of a workflow's steps. Each has a bar on a shared time axis, and opens to its details. */
import { Panel, Timeline, useMessages, useServerNow } from '@settee/console/internal/web'
import { StatusLabel, toneOf } from '@settee/durable/internal/web'
import { Button } from 'antd'
import { useState, type ReactNode } from 'react'
import { stepsPerPage, type StepView, type WorkflowDetail } from '../src/api.ts'
import { RewindButton } from './actions.tsx'
import { linkToWorkflow } from './api.ts'
import { workflowMessages } from './messages.ts'
import { Value } from './value-tree.tsx'

interface StepProps {
  readonly detail: WorkflowDetail
  readonly step: StepView
}

/** In ms since the Unix epoch. Whatever is still open reaches to `end`. */
interface Axis {
  readonly start: number
  readonly end: number
}

type Span = Pick<StepView, 'startedAt' | 'endedAt'> & { readonly status: string }

const spansOf = (step: StepView): Span[] => [
  step,
  ...step.attempts.items,
  ...step.compensation.items,
]

export function StepTimeline(props: {
  readonly detail: WorkflowDetail
  /** Without a number, the link is to the newest steps. */
  readonly linkOf: (from?: number) => string
}): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const now = useServerNow()
  const { detail, linkOf } = props
  const { steps, from, operationCount } = detail
  const to = from + steps.length - 1
  const ends = steps
    .flatMap(spansOf)
    .map((one) => one.endedAt ?? Math.max(detail.endedAt ?? now, one.startedAt))
  const axis = { start: steps[0]?.startedAt ?? 0, end: Math.max(...ends) }
  const range = {
    from: format.count(from),
    to: format.count(to),
    total: format.count(operationCount),
  }
  return (
    <Panel
      title={t('steps')}
      aside={steps.length === 0 ? t('none') : t('steps.range', range)}
      className="stack"
    >
      {steps.length < operationCount && (
        <div className="head-row">
          {from > 1 && <Button href={linkOf(1)}>{t('steps.first')}</Button>}
          {from > 1 && (
            <Button href={linkOf(Math.max(from - stepsPerPage, 1))}>{t('steps.earlier')}</Button>
          )}
          {to < operationCount && <Button href={linkOf(to + 1)}>{t('steps.later')}</Button>}
          {to < operationCount && <Button href={linkOf()}>{t('steps.newest')}</Button>}
        </div>
      )}
      {steps.length > 0 && (
        <div className="workflow-steps">
          <p className="workflow-axis quiet digits">
            <span>{format.instant(axis.start, now)}</span>
            <span>{format.offset(axis.end - axis.start)}</span>
          </p>
          {steps.map((step) => (
            <StepRow key={step.step} detail={detail} step={step} axis={axis} />
          ))}
        </div>
      )}
    </Panel>
  )
}

const maxInlineProgress = 40

function StepRow({ detail, step, axis }: StepProps & { readonly axis: Axis }): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const [isOpen, setOpen] = useState(false)
  const { target, attempts } = step
  const progress = step.progress?.text
  const percentOf = (ms: number): string => `${(100 * ms) / Math.max(axis.end - axis.start, 1)}%`
  return (
    <div className="workflow-step" role="group" aria-label={step.step}>
      <div className="workflow-name durable-text">
        <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          {step.step}
        </button>
        <StatusLabel status={step.status} messages={workflowMessages} />
        {step.isPivot && <span>{t('mark.pivot')}</span>}
        {attempts.count > 1 && (
          <span className="quiet">{t('steps.attempts', { count: attempts.count })}</span>
        )}
        {progress !== undefined && progress.length <= maxInlineProgress && (
          <span className="quiet">{t('steps.progress', { progress })}</span>
        )}
        {target && <a href={linkToWorkflow(target)}>{target.id}</a>}
      </div>
      <div className="workflow-track" aria-hidden="true">
        {spansOf(step).map(({ startedAt, endedAt, status }, index) => (
          <span
            key={index}
            data-tone={index > attempts.items.length ? 'waiting' : toneOf(status)}
            data-whole={index === 0 && attempts.count > 0 ? '' : undefined}
            style={{
              left: percentOf(startedAt - axis.start),
              width: percentOf((endedAt ?? axis.end) - startedAt),
            }}
          />
        ))}
      </div>
      <span className="quiet digits">
        {format.duration((step.endedAt ?? axis.end) - step.startedAt)}
      </span>
      {isOpen ? (
        <StepDetails detail={detail} step={step} />
      ) : (
        step.why && <p className="workflow-more quiet durable-text">{t.text(step.why)}</p>
      )}
    </div>
  )
}

function StepDetails({ detail, step }: StepProps): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const now = useServerNow()
  const { value, retryRefusal, until } = step
  const lists = [
    ['steps.attempt', step.attempts],
    ['steps.undoAttempt', step.compensation],
  ] as const
  const happenings = lists.flatMap(([key, { count, items }]) =>
    items.map(({ startedAt, status, why }, index) => ({
      at: format.time(startedAt, now),
      tone: toneOf(status),
      what: `${t(key, { number: count - items.length + index + 1 })} · ${t(`status.${status}`)}`,
      why: t.text(why),
    })),
  )
  return (
    <div className="workflow-more stack durable-text">
      {happenings.length > 0 ? (
        <Timeline happenings={happenings} />
      ) : (
        <p className="quiet digits">
          {format.instant(step.startedAt, now)}{' '}
          {until !== null && t('until', { time: format.time(until, now) })} {t.text(step.why)}
        </p>
      )}
      {step.progress && <p className="quiet">{t('steps.lastReport')}</p>}
      {step.progress && <Value detail={detail} value={step.progress} isOpen />}
      {value && <Value detail={detail} value={value} isOpen />}
      {detail.isLatest && retryRefusal === '' && (
        <div>
          <RewindButton detail={detail} step={step.step} />
        </div>
      )}
      {detail.isLatest && retryRefusal && (
        <p className="quiet">{t('steps.noRetry', { reason: t.text(retryRefusal) })}</p>
      )}
    </div>
  )
}
