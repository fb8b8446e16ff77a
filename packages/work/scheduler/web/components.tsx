/** Components that the job pages share. */
import {
  ApplicationLink,
  Label,
  Loaded,
  Panel,
  ReasonDialog,
  RecordTable,
  useAnswer,
  useMessages,
  UserText,
  type Column,
} from '@settee/console/internal/web'
import type { ComponentProps, ReactNode } from 'react'
import type { Edited, FiringView, Why, WorkerView } from '../src/api.ts'
import { jobs } from './api.ts'
import { toneOf } from './jobs-card.tsx'
import { pageMessages, whyMessages } from './page-messages.ts'
import { useSkip } from './use-skip.ts'
import './section.css'

export function StatusLabel({
  of,
  forMs,
}: {
  readonly of: Pick<FiringView, 'status'> & Partial<Pick<FiringView, 'count' | 'isCapped'>>
  readonly forMs?: number | null
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { status, count = 1, isCapped } = of
  const parts = [
    t(status),
    count > 1 && t(isCapped ? 'timesOrMore' : 'times', { count }),
    forMs && format.countdown(forMs),
  ]
  return <Label tone={toneOf(status)}>{parts.filter(Boolean).join(' · ')}</Label>
}

export function Reason(props: {
  readonly why: Why | null
  /** By default, a long reason is cut, as a list needs it. */
  readonly isComplete?: boolean
}): ReactNode {
  const { why } = props
  const [{ t }, { t: translateWhy }] = [useMessages(pageMessages), useMessages(whyMessages)]
  if (why === null) return null
  // The server's English message is already in the right tense.
  const message = t('locale').startsWith('en')
    ? why.message
    : translateWhy.orElse(why.message, why.kind, why.values)
  const text = why.isPast ? t('past', { message }) : message
  return props.isComplete ? <span>{text}</span> : <UserText text={text} lines={3} />
}

type ActionProps = Partial<ComponentProps<typeof ReasonDialog>> & {
  readonly method:
    | 'run'
    | 'pause'
    | 'resume'
    | 'reset'
    | 'remove'
    | 'replay'
    | 'retry'
    | 'cancel'
    | 'promote'
  readonly request: { readonly job: string; readonly [field: string]: unknown }
}

/** A button for an operator action, with a dialog that explains the consequences. */
export function Action({ children, ...props }: ActionProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <ReasonDialog api={jobs} action={t(props.method)} subject={props.request.job} {...props}>
      <p>{t(`${props.method}Hint`)}</p>
      {children}
    </ReasonDialog>
  )
}

/** Shows times in the job's time zone, and also in the viewer's if that differs. */
export function NextTimes({ timeZone, times }: Pick<Edited, 'timeZone' | 'times'>): ReactNode {
  const { t } = useMessages(pageMessages)
  if (times.length === 0) return <p className="quiet">{t('noTimes')}</p>
  // The Swedish locale formats dates like ISO 8601.
  const formatTime = (at: number, zone = {}) => new Date(at).toLocaleString('sv', zone)
  const isOtherZone = times.some((at) => formatTime(at) !== formatTime(at, { timeZone }))
  const weekdayFormat = new Intl.DateTimeFormat(t('locale'), { timeZone, weekday: 'short' })
  return (
    <table className="job-times digits" aria-label={t('upcoming')}>
      <thead className="quiet">
        <tr>
          <th colSpan={2}>{timeZone}</th>
          {isOtherZone ? <th>{t('yourZone')}</th> : null}
        </tr>
      </thead>
      <tbody>
        {times.map((at) => (
          <tr key={at}>
            <td>{weekdayFormat.format(at)}</td>
            <td>{formatTime(at, { timeZone })}</td>
            {isOtherZone ? <td className="quiet">{formatTime(at).slice(5)}</td> : null}
          </tr>
        ))}
      </tbody>
    </table>
  )
}

export function Workers({ app }: { readonly app?: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { page, pager } = useSkip(50, app)
  const query = useAnswer(jobs, 'workers', { app, ...page })
  const text = (message: string) => (message === '' ? null : <UserText text={message} lines={3} />)
  const columns: readonly Column<WorkerView>[] = [
    { key: 'worker', title: t('worker'), place: 'lead', render: ({ worker }) => text(worker) },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      render: ({ state }) => (
        <Label tone={state === 'ready' ? 'good' : 'waiting'}>{t(`worker.${state}`)}</Label>
      ),
    },
    {
      key: 'app',
      title: t('app'),
      render: ({ app: name }) => <ApplicationLink application={name} />,
    },
    { key: 'runs', title: t('runs'), render: (one) => `${one.runCount} / ${one.concurrency}` },
    { key: 'place', title: t('place'), render: (one) => text(`${one.zone} ${one.labels}`.trim()) },
    {
      key: 'handlers',
      title: t('handlers'),
      place: 'wide',
      render: ({ handlers, handlerCount }) =>
        text(handlers.join(', ') + (handlerCount > handlers.length ? ', …' : '')),
    },
  ]
  return (
    <Panel title={t('workers')} className="figures-below">
      <Loaded query={query}>
        {({ items }) =>
          items.length === 0 ? (
            <p className="quiet">{t('noWorkers')}</p>
          ) : (
            <RecordTable
              label={t('workers')}
              columns={columns}
              rows={items}
              rowKey={({ worker }) => worker}
            />
          )
        }
      </Loaded>
      {pager(query.data?.count ?? 0)}
    </Panel>
  )
}
