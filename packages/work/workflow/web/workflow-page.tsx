/** The page of one workflow: what it waits for, its values, and its steps on a time line. */
import { BackLink, Facts, Found, Label, linkTo, Panel } from '@settee/console/internal/web'
import { useAnswer, useMessages, useServerNow, useTitle } from '@settee/console/internal/web'
import type { PageProps } from '@settee/console/internal/web'
import {
  FailurePanel,
  LogPanel,
  PausedNotice,
  StatusLabel,
  stepLabel,
  titleOf,
  toneOf,
  useSearchFacts,
  Waits,
} from '@settee/durable/internal/web'
import type { ReactNode } from 'react'
import { stepsPerPage, type SignalView, type WorkflowDetail } from '../src/api.ts'
import { Actions } from './actions.tsx'
import { linkToWorkflow, workflows } from './api.ts'
import { workflowMessages } from './messages.ts'
import { QueryPanel } from './query-panel.tsx'
import { StepTimeline } from './step-timeline.tsx'
import { Value } from './value-tree.tsx'
import './section.css'

interface DetailProps {
  readonly detail: WorkflowDetail
}

const valueNames = ['input', 'customStatus', 'result', 'error'] as const
const isRequest = ({ kind }: SignalView): boolean => kind.endsWith('.request')

export function WorkflowPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { workflow = '', id = '' } = fields
  const [run, runNumber, generation, from] = ['run', 'runNumber', 'generation', 'from'].map(
    (name) => (fields[name] === undefined ? undefined : Number(fields[name])),
  )
  useTitle(`${workflow} ${id}`)
  const request = { workflow, id, run, runNumber, generation, from, limit: stepsPerPage }
  return (
    <>
      <BackLink to={linkTo('/workflows')}>{t('nav')}</BackLink>
      <Found key={`${workflow}/${id}`} query={useAnswer(workflows, 'show', request)}>
        {(detail) => (
          <>
            <Head detail={detail} />
            <FailurePanel failure={detail.failure} />
            <Values key={detail.run} detail={detail} />
            <Requests detail={detail} />
            <StepTimeline
              key={`steps ${detail.run}`}
              detail={detail}
              linkOf={(first) =>
                linkToWorkflow(detail, { run, runNumber, generation, from: first })
              }
            />
            <QueryPanel key={`queries ${detail.run}`} detail={detail} />
            <LogPanel log={detail.log} />
          </>
        )}
      </Found>
    </>
  )
}

function Head({ detail }: DetailProps): ReactNode {
  const { t } = useMessages(workflowMessages)
  const { status, endedAt } = detail
  const notices = [
    t.text(detail.why),
    status === 'terminated' && t('wasTerminated'),
    !detail.isComplete && t('incomplete'),
    endedAt === null && detail.workerCount === 0 && t('unserved'),
    status === 'troubled' &&
      detail.offers.some(({ action }) => action === 'withdraw') &&
      t('withdraw.advice'),
    detail.isDismissed && t('wasDismissed'),
  ]
  return (
    <div className="panel stack durable-text">
      <div className="head-row">
        <h1>{detail.id}</h1>
        <StatusLabel status={status} isPaused={detail.isPaused} messages={workflowMessages} />
        {detail.isArchived ? <Label tone="calm">{t('archive.label')}</Label> : null}
        {detail.isLatest ? null : <a href={linkToWorkflow(detail)}>{t('latest')}</a>}
        <Actions detail={detail} />
      </div>
      {notices.filter(Boolean).map((notice, index) => (
        <p key={index} className="toned-notice" data-tone={toneOf(status)}>
          {notice}
        </p>
      ))}
      {endedAt === null && detail.isPaused ? (
        <PausedNotice job={`workflow:${titleOf(detail)}`} />
      ) : null}
      <div>
        <Waits waits={detail.waits} />
        <Signals detail={detail} />
      </div>
      <RunFacts detail={detail} />
    </div>
  )
}

function Signals({ detail }: DetailProps): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const now = useServerNow()
  const signals = detail.signals.filter((one) => !isRequest(one))
  return (
    <div role="status">
      {signals.map(({ at, kind, step, name, why, value }, index) => {
        const [disposition, order = ''] = kind.split('.')
        const action = `${t.orElse(order, `action.${order}`)} ${stepLabel(t, step)}`.trim()
        const key = order === 'event' ? `entry.${kind}` : `entry.${disposition}`
        return (
          <div key={`${at} ${index}`}>
            {t.orElse(kind, key, { name, action })}{' '}
            <span className="quiet">
              {format.time(at, now)} {t.text(why)}
            </span>
            {value && <Value detail={detail} value={value} />}
          </div>
        )
      })}
    </div>
  )
}

function Requests({ detail }: DetailProps): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const now = useServerNow()
  const requests = detail.signals.filter(isRequest)
  if (requests.length === 0) return null
  return (
    <Panel title={t('requests')}>
      {requests.map(({ at, kind, name, why, value, answer }, index) => (
        <div key={`${at} ${index}`} className="workflow-request durable-text">
          <div>
            <span className="quiet digits">{format.time(at, now)}</span>{' '}
            {t.orElse(kind, `entry.${kind}`, { name })}
          </div>
          <div>{value && <Value detail={detail} value={value} />}</div>
          <span className="quiet">{(answer || why) && '→'}</span>
          <div>{answer ? <Value detail={detail} value={answer} /> : t.text(why)}</div>
        </div>
      ))}
    </Panel>
  )
}

function RunFacts({ detail }: DetailProps): ReactNode {
  const { t, format } = useMessages(workflowMessages)
  const now = useServerNow()
  const { endedAt, traceId, parent, generation, runNumber, deadlineAt } = detail
  const workflow = titleOf(detail)
  const searchFacts = useSearchFacts('workflow', detail)
  const hasNext = detail.status === 'continued'
  const linkToGeneration = (offset: number) =>
    linkToWorkflow(detail, { runNumber, generation: generation + offset })
  const generations = (
    <>
      {format.count(generation)}{' '}
      {generation > 0 && <a href={linkToGeneration(-1)}>{t('previous')}</a>}{' '}
      {hasNext && <a href={linkToGeneration(1)}>{t('following')}</a>}
    </>
  )
  const runs = runNumber !== undefined && (
    <>
      {format.count(runNumber)}
      {runNumber > 1 && ' · '}
      {runNumber > 1 && (
        <a href={linkToWorkflow(detail, { runNumber: runNumber - 1 })}>{t('previousRun')}</a>
      )}
    </>
  )
  const trace = (
    <a href={linkTo('/traces/:traceId', { traceId })}>
      <code className="breakable">{traceId}</code>
    </a>
  )
  const definition = <a href={linkTo('/workflows/:workflow', { workflow })}>{workflow}</a>
  const parentLink = parent && (
    <a href={linkToWorkflow(parent)}>{`${parent.workflow} ${parent.id}`}</a>
  )
  return (
    <Facts
      facts={[
        [t('definition'), definition],
        [t('parent'), parentLink ?? null],
        [t('runNumber'), runs || null],
        [t('generation'), generation > 0 || hasNext ? generations : null],
        ...searchFacts,
        [t('startedAt'), format.time(detail.startedAt, now)],
        [t('deadlineAt'), deadlineAt === undefined ? null : format.time(deadlineAt, now)],
        [t('endedAt'), endedAt && format.time(endedAt, now)],
        [t('trace'), traceId === '' ? null : trace],
      ]}
    />
  )
}

function Values({ detail }: DetailProps): ReactNode {
  const { t } = useMessages(workflowMessages)
  const isErrorShown = Boolean(detail.failure?.errors.length)
  const names = valueNames.filter((name) => detail[name] && !(name === 'error' && isErrorShown))
  if (names.length === 0) return null
  return (
    <Panel title={t('values')}>
      <div className="workflow-values">
        {names.map((name) => (
          <div key={name} role="group" aria-label={t(`value.${name}`)}>
            <p className="quiet">{t(`value.${name}`)}</p>
            <Value detail={detail} value={detail[name]!} isOpen />
          </div>
        ))}
      </div>
    </Panel>
  )
}
