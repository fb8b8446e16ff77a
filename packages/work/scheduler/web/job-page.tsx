/** The page of one job: its status, firings, options and operator actions. */
import {
  ApplicationLink,
  BackLink,
  Choice,
  Facts,
  FilterLinks,
  follow,
  Found,
  linkTo,
  Loaded,
  UserText,
} from '@settee/console/internal/web'
import {
  IncidentNotices,
  Panel,
  RecordTable,
  useAnswer,
  useTitle,
  useMessages,
} from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import { Input } from 'antd'
import { useState, type ReactNode } from 'react'
import type { FiringView, JobDetail } from '../src/api.ts'
import { statuses } from '../src/statuses.ts'
import { firingLink, jobs } from './api.ts'
import { BulkActions } from './bulk-actions.tsx'
import { EditDialog } from './edit-dialog.tsx'
import { MissingPartitions } from './missing-partitions.tsx'
import { pageMessages } from './page-messages.ts'
import { Action, NextTimes, Reason, StatusLabel, Workers } from './components.tsx'
import { JobTimeline, readSpanMs } from './timeline.tsx'
import { useSkip } from './use-skip.ts'

const firingStatuses = statuses.filter((one) => !['blocked', 'paused', 'idle'].includes(one))

/** These have a tab even while no firing has them. */
const usualStatuses: readonly string[] = ['dead', 'running', 'waiting', 'succeeded']
/** The scheduler sets these itself on the job that stands for an application's schedule. */
const internalScheduleOptions: readonly string[] = ['overlap', 'window', 'next', 'handler']
const jobPattern = '/jobs/:job'

interface JobProps {
  readonly view: JobDetail
}

export function JobPage({ fields: { job = '', span, only } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const spanMs = readSpanMs(span)
  useTitle(job)
  return (
    <>
      <BackLink to={linkTo('/jobs')}>{t('nav')}</BackLink>
      <Found key={job} query={useAnswer(jobs, 'show', { job, spanMs })}>
        {(view) => (
          <>
            <div className="head-row">
              <h1>{job}</h1>
              <ApplicationLink application={view.app} />
              <Actions view={view} />
            </div>
            <IncidentNotices
              fits={({ page }) => page.split('?')[0] === `/jobs/${encodeURIComponent(job)}`}
            />
            <MissingPartitions of={view} />
            <Features view={view} />
            <div className="panel">
              <JobTimeline
                items={[view]}
                now={view.now}
                spanMs={spanMs}
                onSpan={(next) =>
                  follow(linkTo(jobPattern, { job, only, span: next }), { replace: true })
                }
              />
            </div>
            <Firings view={view} only={only} span={span} />
            {view.version === 0 ? null : (
              <>
                <div className="columns job-columns">
                  <Options view={view} />
                  <Panel title={t('upcoming')}>
                    <NextTimes {...view} />
                  </Panel>
                </div>
                {view.features?.scheduleOf ? null : <Workers app={view.app} />}
              </>
            )}
          </>
        )}
      </Found>
    </>
  )
}

function Features({ view: { job, features } }: JobProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { takesBatches, hasOnFailure, scheduleCount = 0, scheduleOf } = features ?? {}
  if (!takesBatches && !hasOnFailure && scheduleCount === 0 && !scheduleOf) return null
  return (
    <p className="quiet job-text">
      {takesBatches ? `${t('takesBatches')} ` : null}
      {hasOnFailure ? `${t('hasOnFailure')} ` : null}
      {scheduleCount > 0 ? (
        <a href={linkTo('/jobs', { match: `schedule:${job}:` })}>
          {t('schedules', { amount: scheduleCount })}
        </a>
      ) : null}
      {scheduleOf ? (
        <a href={linkTo(jobPattern, { job: scheduleOf.job })}>{t('scheduleOf', scheduleOf)}</a>
      ) : null}
    </p>
  )
}

function Actions({ view }: JobProps): ReactNode {
  const { job } = view
  const isRemovable = view.openCount === 0 && (!view.isDeclared || view.workerCount === 0)
  const remove = isRemovable && (
    <Action method="remove" request={{ job }} onDone={() => follow(linkTo('/jobs'))} />
  )
  if (view.version === 0) return remove
  return (
    <div className="head-row head-row-end">
      {view.why?.kind === 'ahead' ? (
        <Action method="replay" request={{ job, from: 'now' }} isPrimary />
      ) : null}
      {view.managedBy ? null : <RunNow view={view} />}
      {view.isPaused ? <Resume view={view} /> : <Action method="pause" request={{ job }} />}
      {view.features?.scheduleOf ? null : <EditDialog view={view} />}
      {view.isEdited ? <Action method="reset" request={{ job }} /> : null}
      {remove}
    </div>
  )
}

const usualRun = { payload: '', extra: false }

function RunNow({ view }: JobProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const [run, setRun] = useState(usualRun)
  return (
    <Action
      method="run"
      request={{ job: view.job, ...run }}
      isReady={view.whenKind === 'call' || run.extra}
      onOpen={() => setRun(usualRun)}
    >
      {view.whenKind === 'call' ? null : (
        <>
          <p>{t('runExtra')}</p>
          <label style={{ display: 'flex' }}>
            <input
              type="checkbox"
              checked={run.extra}
              onChange={() => setRun({ ...run, extra: !run.extra })}
            />
            {t('runAnyway')}
          </label>
        </>
      )}
      {view.isPaused && view.openCount > 0 ? <p>{t('runPaused')}</p> : null}
      <label>
        {t('payload')}
        <Input
          value={run.payload}
          onChange={({ target }) => setRun({ ...run, payload: target.value })}
        />
      </label>
    </Action>
  )
}

function Resume({ view }: JobProps): ReactNode {
  const { job, owed, keepsTimes, timeZone } = view
  const { t } = useMessages(pageMessages)
  const [drop, setDrop] = useState(false)
  // The Swedish locale formats dates like ISO 8601.
  const formatTime = (at: number) => new Date(at).toLocaleString('sv', { timeZone })
  const valuesOf = ({ count, isCapped, from, to }: NonNullable<typeof owed>) => ({
    amount: `${count}${isCapped ? '+' : ''}`,
    from: formatTime(from),
    to: formatTime(to),
    timeZone,
  })
  const dropped = drop ? owed : view.droppedByCatchUp
  return (
    <Action
      method="resume"
      request={{ job, drop, catchUp: !drop }}
      onOpen={() => setDrop(!keepsTimes)}
      isPrimary
    >
      {owed && <p>{t('owed', valuesOf(owed))}</p>}
      <label>
        {t('pauseTimes')}
        <Choice
          label={t('pauseTimes')}
          value={drop ? 'dropTimes' : 'catchUpTimes'}
          options={(['dropTimes', 'catchUpTimes'] as const).map((one) => [one, t(one)])}
          onChange={(one) => setDrop(one === 'dropTimes')}
        />
      </label>
      {dropped && (
        <p className="toned-notice" data-tone="waiting" role="status">
          {t('willDrop', valuesOf(dropped))}
        </p>
      )}
    </Action>
  )
}

function Firings(props: JobProps & Record<'only' | 'span', string | undefined>): ReactNode {
  const { view, span } = props
  const { job, now } = view
  const { t, format } = useMessages(pageMessages)
  const columns = useColumns(now)
  const statusFilter = firingStatuses.find((one) => one === props.only)
  const { page, pager } = useSkip(20, statusFilter)
  const query = useAnswer(jobs, 'firings', { job, only: statusFilter, ...page }, true)
  const counts = query.data?.counts
  const tabs = firingStatuses.filter(
    (one) => usualStatuses.includes(one) || one === statusFilter || counts?.[one] !== undefined,
  )
  const links = [undefined, ...tabs].map((only) => ({
    to: linkTo(jobPattern, { job, only, span }),
    name: t(only ?? 'all'),
    isCurrent: only === statusFilter,
    count: only && counts && (counts[only] ?? 0),
    isProblem: only === 'dead',
  }))
  return (
    <Panel title={t('firings')} className="figures-below">
      <div className="stack">
        <div className="head-row">
          <FilterLinks label={t('state')} links={links} />
          <BulkActions view={view} />
        </div>
        <Loaded query={query}>
          {({ items, count, keptSince }) => (
            <>
              {items.length === 0 ? (
                <p className="quiet">{t('noFirings')}</p>
              ) : (
                <RecordTable
                  label={t('firings')}
                  columns={columns}
                  rows={items}
                  rowKey={firingLink}
                />
              )}
              {keptSince !== null && count <= (page.skip ?? 0) + page.limit && (
                <p className="quiet">{t('keptSince', { time: format.time(keptSince, now) })}</p>
              )}
              {pager(count)}
            </>
          )}
        </Loaded>
      </div>
    </Panel>
  )
}

function useColumns(now: number): readonly Column<FiringView>[] {
  const { t, format } = useMessages(pageMessages)
  return [
    {
      key: 'id',
      title: t('firing'),
      place: 'lead',
      render: (one) => (
        <a className="row-link digits" href={firingLink(one)}>
          #{one.id}
        </a>
      ),
    },
    { key: 'state', title: t('state'), place: 'mark', render: (one) => <StatusLabel of={one} /> },
    { key: 'at', title: t('scheduledAt'), render: (one) => format.time(one.scheduledAt, now) },
    {
      key: 'cause',
      title: t('cause'),
      render: ({ cause, key }) =>
        cause === 'call' ? (
          <code>
            <UserText text={key} />
          </code>
        ) : (
          t(`cause.${cause}`)
        ),
    },
    ...(['delayMs', 'durationMs'] as const).map((key): Column<FiringView> => ({
      key,
      title: t(key),
      align: 'end',
      render: (one) => (one[key] === 0 ? null : format.duration(one[key])),
    })),
    {
      key: 'why',
      title: t('why'),
      place: 'wide',
      render: ({ why }) => why && <Reason why={why} />,
    },
  ]
}

function Options({ view }: JobProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const hiddenNames = view.features?.scheduleOf ? internalScheduleOptions : []
  const shownOptions = view.options.filter(
    ({ name, value, inCode }) => !hiddenNames.includes(name) && (value !== '' || inCode !== null),
  )
  return (
    <Panel title={t('options')}>
      <Facts
        facts={shownOptions.map(({ name, value, isDefault, inCode }) => [
          name,
          <span key={name} className="stacked job-text">
            <code className={isDefault ? 'quiet' : ''}>{value || '–'}</code>
            {inCode === null ? null : (
              <small className="job-edited">{t('inCode', { value: inCode || '–' })}</small>
            )}
          </span>,
        ])}
      />
    </Panel>
  )
}
