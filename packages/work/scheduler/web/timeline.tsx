/**
 * One row per job, with its status as text and its firings on a time axis. Problems have a symbol,
 * so that no information depends on colour alone.
 *
 *     settle   Late · 4 min  no worker…    ▍  ▍  ×  ▍  !┄┄┄┄│ ○  ○
 */
import {
  Choice,
  Label,
  shortText,
  useMessages,
  UserText,
  useWidth,
} from '@settee/console/internal/web'
import type { CSSProperties, ReactNode } from 'react'
import type { JobView, Mark } from '../src/api.ts'
import type { Status } from '../src/statuses.ts'
import { firingLink, jobLink } from './api.ts'
import { groupMarks } from './group-marks.ts'
import { toneOf } from './jobs-card.tsx'
import { pageMessages } from './page-messages.ts'
import { Reason, StatusLabel } from './components.tsx'

const spansMs = [600_000, 3_600_000, 21_600_000, 86_400_000, 604_800_000]
const lateMs = 5000
/**
 * The position of the current time on the axis, as a percentage of the width. It must match
 * section.css.
 */
const nowPercent = 80
/** The room for a symbol with its count, and for a planned time, in px. */
const markWidths = { sign: 42, planned: 10 }
// prettier-ignore
const statusSymbols: Partial<Record<Status, string>> = {
  dead: '×', late: '!', wasLate: '!', long: '↔', wasLong: '↔', retrying: '↻', recovered: '↻',
  missed: 'ø', skipped: '»', cancelled: '–', replaced: '–',
}
const legendStatuses = [
  'dead',
  'late',
  'long',
  'retrying',
  'missed',
  'skipped',
  'cancelled',
] as const

interface TimeWindow {
  readonly now: number
  readonly spanMs: number
}

/** Parses the `span` parameter of the page's URL. */
export function readSpanMs(field: string | undefined): number {
  return spansMs.find((ms) => String(ms) === field) ?? spansMs[1]!
}

export function JobTimeline({
  items,
  onSpan,
  ...timeWindow
}: TimeWindow & {
  readonly items: readonly JobView[]
  readonly onSpan: (span: string) => void
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { now, spanMs } = timeWindow
  return (
    <>
      <div className="job-line job-axis">
        <Choice
          label={t('timeline')}
          value={String(spanMs)}
          options={spansMs.map((ms) => [String(ms), t('span', { duration: format.duration(ms) })])}
          onChange={onSpan}
        />
        <div className="quiet digits" aria-hidden="true">
          <span>{format.time(now - spanMs, now).slice(0, -3)}</span>
          <span>{format.time(now - spanMs / 2, now).slice(0, -3)}</span>
          <b>{t('now')}</b>
        </div>
      </div>
      <ul aria-label={t('timeline')}>
        {items.map((view) => (
          <li key={view.job} className="job-line">
            <div className="stacked job-text">
              <a className="job-name" href={jobLink(view)}>
                <UserText text={view.job} />
              </a>
              <ScheduleText {...view} />
            </div>
            <StatusSummary view={view} now={now} />
            <Track view={view} {...timeWindow} />
          </li>
        ))}
      </ul>
      <p className="job-legend quiet" aria-hidden="true">
        <span data-tone="good">
          <i className="job-run" /> {t('succeeded')}
        </span>
        <span data-tone="waiting">
          <i className="job-wait" /> {t('waiting')}
        </span>
        {legendStatuses.map((one) => (
          <span key={one} data-tone={toneOf(one)}>
            <i className="job-sign">{statusSymbols[one]}</i> {t(one)}
          </span>
        ))}
        <span>
          <i className="job-planned" /> {t('planned')}
        </span>
        <span>
          <i className="job-unkept" /> {t('notKept')}
        </span>
      </p>
    </>
  )
}

/** Shows the schedule. A daily cron expression is shown as a time of day. */
function ScheduleText({ app, whenKind, when, timeZone }: JobView): ReactNode {
  const { t } = useMessages(pageMessages)
  const daily = /^(\d\d?) (\d\d?) \* \* \*$/.exec(when)
  const time = daily && [daily[2]!, daily[1]!].map((one) => one.padStart(2, '0')).join(':')
  const text = t(time ? 'when.daily' : `when.${whenKind}`, { when: time ?? when, timeZone })
  return <small className="quiet">{app === '' ? text : `${shortText(app, 30)} · ${text}`}</small>
}

function StatusSummary({ view, now }: { readonly view: JobView; readonly now: number }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { job, since, why, firing, incident, last, nextAt, openCount: count } = view
  const facts = [
    count > 1 && t('openCount', { count: format.count(count) }),
    !why && last && t('lastRun', { time: format.time(last.scheduledAt, now) }),
    !why && nextAt && t('nextRun', { time: format.time(nextAt, now) }),
  ]
  return (
    <div className="stacked job-verdict">
      <a href={firing === null ? jobLink(view) : firingLink({ job, id: firing })}>
        <StatusLabel of={view} forMs={since && now - since} />{' '}
        {view.isPaused && view.status !== 'paused' ? (
          <Label tone="calm">{t('paused')}</Label>
        ) : null}{' '}
        {view.workerCount === 0 && view.status !== 'late' ? (
          <Label tone="waiting">{t('noWorker')}</Label>
        ) : null}{' '}
        {view.isEdited ? <Label tone="active">{t('edited')}</Label> : null} <Reason why={why} />{' '}
        <small className="quiet digits">{facts.filter(Boolean).join(' · ')}</small>
      </a>
      {incident && (
        <a href={firingLink(incident)}>
          <small>
            <span className="quiet digits">{format.time(incident.scheduledAt, now)}</span>{' '}
            <StatusLabel of={incident} /> <Reason why={incident.why} />
          </small>
        </a>
      )}
    </div>
  )
}

/** A purely visual track. The list of firings has the same information as text. */
function Track({ view, now, spanMs }: TimeWindow & { readonly view: JobView }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { job, nextAt, keptSince } = view
  const percentOf = (at: number) => Math.max(nowPercent * (1 + (at - now) / spanMs), 0)
  const isVisible = (at: number) => percentOf(at) < 99
  const positionStyle = (from: number, to?: number): CSSProperties => ({
    left: `${percentOf(from)}%`,
    ...(to !== undefined && { width: `${Math.min(percentOf(to), 100) - percentOf(from)}%` }),
  })
  // An overdue time has no firing yet.
  const isOverdue = nextAt !== null && nextAt < now - lateMs
  const allMarks: readonly Mark[] = isOverdue
    ? [
        ...view.marks,
        { id: 0, status: 'late', scheduledAt: nextAt, startedAt: null, endedAt: null },
      ]
    : view.marks
  const marks = allMarks.filter(({ scheduledAt }) => isVisible(scheduledAt))
  const [track, width] = useWidth<HTMLDivElement>()
  const msPerPx = spanMs / ((Math.max(width, 1) * nowPercent) / 100)
  const linkOf = ({ id }: Mark) => (id === 0 ? jobLink(view) : firingLink({ job, id }))
  const titleOf = ({ scheduledAt, status }: Mark) => `${format.time(scheduledAt, now)} ${t(status)}`
  const planned = [...view.times, ...marks.map((one) => one.scheduledAt).filter((at) => at > now)]
  // A firing from before the window is drawn at its left edge.
  const signs = groupMarks(
    marks.filter(({ status }) => status in statusSymbols),
    ({ scheduledAt }) => Math.max(scheduledAt, now - spanMs),
    markWidths.sign * msPerPx,
  )
  return (
    <div ref={track} className="job-track" aria-hidden="true">
      {keptSince === null ? null : <i className="job-unkept" style={positionStyle(0, keptSince)} />}
      {groupMarks(planned.filter(isVisible), Number, markWidths.planned * msPerPx).map(([at]) => (
        <i
          key={at}
          className="job-planned"
          style={positionStyle(at)}
          title={format.time(at, now)}
        />
      ))}
      {marks.map((mark) => (
        <a
          key={mark.id}
          href={linkOf(mark)}
          tabIndex={-1}
          data-tone={toneOf(mark.status)}
          title={titleOf(mark)}
        >
          <Bars {...mark} now={now} positionStyle={positionStyle} />
        </a>
      ))}
      {signs.map((group) => {
        const worst = worstOf(group)
        return (
          <a
            key={group[0].id}
            href={linkOf(worst)}
            tabIndex={-1}
            data-tone={toneOf(worst.status)}
            title={group.slice(-10).map(titleOf).join('\n')}
          >
            <i className="job-sign" style={positionStyle(group[0].scheduledAt)}>
              {statusSymbols[worst.status]}
              {group.length > 1 ? <small>{group.length}</small> : null}
            </i>
          </a>
        )
      })}
    </div>
  )
}

/** The time for which a firing has waited, and the time for which it has run. */
function Bars(
  props: Mark & {
    readonly now: number
    readonly positionStyle: (from: number, to: number) => CSSProperties
  },
): ReactNode {
  const { scheduledAt, startedAt, endedAt, now, positionStyle } = props
  const hasWaited = scheduledAt <= now && (startedAt ?? Infinity) > scheduledAt + lateMs
  return (
    <>
      {hasWaited ? (
        <i className="job-wait" style={positionStyle(scheduledAt, startedAt ?? endedAt ?? now)} />
      ) : null}
      {startedAt === null ? null : (
        <i className="job-run" style={positionStyle(startedAt, endedAt ?? now)} />
      )}
    </>
  )
}

/** Returns the newest mark with the most alarming colour. */
function worstOf(group: readonly Mark[]): Mark {
  const newestWith = (tone: string) => group.findLast(({ status }) => toneOf(status) === tone)
  return newestWith('bad') ?? newestWith('waiting') ?? group.at(-1)!
}
