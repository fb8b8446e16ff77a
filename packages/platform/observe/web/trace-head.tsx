/**
 * The header of a trace: its outcome, the causes of failure, where the time went, and its
 * transactions.
 */
import {
  ApplicationLink,
  Breakable,
  CopyButton,
  Facts,
  Label,
  linkTo,
  shortText,
  useMessages,
  useServerNow,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Trace, TraceSpan } from '../src/api.ts'
import { Marks, useChangeMarks } from './changes.tsx'
import type { Share } from './critical-path.ts'
import { formatElapsed } from './elapsed.ts'
import { pageMessages } from './page-messages.ts'

/** The maximum number of listed transactions. */
const maxXids = 3
/** The maximum number of listed causes. */
const maxCauses = 3
/** Operations with a smaller share of the critical path are not listed. */
const minShare = 0.05
/** Changes made within this time before a trace started are shown with it. */
const recentChangesMs = 15 * 60_000

export function TraceHead(props: {
  readonly trace: Trace
  readonly causes: readonly TraceSpan[]
  readonly shares: readonly Share[]
  readonly onSelect: (spanId: string) => void
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { trace, causes, onSelect } = props
  const { traceId, name, service, startedAt, durationMs, spanCount, omittedCount } = trace
  const xids = [...new Set(trace.spans.flatMap((span) => span.attributes['xid'] ?? []))].map(String)
  return (
    <div className="panel trace-head">
      <div className="trace-name">
        <h1>
          <Breakable text={shortText(name, 200) || t('trace.unnamed')} />
        </h1>
        <ApplicationLink application={service}>{service}</ApplicationLink>
        <Outcome trace={trace} />
        <span className="xid">
          <code className="breakable">{traceId}</code>
          <CopyButton what={t('trace.id')} text={traceId} />
        </span>
        <button type="button" className="text-button" onClick={() => download(trace)}>
          {t('trace.download')}
        </button>
      </div>
      <Causes causes={causes} onSelect={onSelect} />
      <TimeShares shares={props.shares} onSelect={onSelect} />
      <Facts
        facts={[
          [t('trace.began'), format.instant(startedAt, now)],
          [t('trace.duration'), formatElapsed(durationMs, t)],
          [t('trace.spans'), format.count(spanCount)],
          [t('trace.services'), shortText(trace.services.join(', '), 80)],
          [
            t('trace.transaction'),
            xids.length === 0 ? null : (
              <span key="xids" className="trace-xids">
                {xids.slice(0, maxXids).map((xid) => (
                  <a key={xid} href={linkTo('/transactions/:xid', { xid })}>
                    {shortText(xid)}
                  </a>
                ))}
                {xids.length > maxXids ? t('trace.more', { count: xids.length - maxXids }) : null}
              </span>
            ),
          ],
        ]}
      />
      <RecentChanges trace={trace} />
      {omittedCount === 0 ? null : (
        <p>
          <Label tone="waiting">
            {t('trace.omitted', { count: omittedCount, shown: format.count(trace.spans.length) })}
          </Label>
        </p>
      )}
    </div>
  )
}

/**
 * Saves the trace as JSON, for example for a ticket, because the store deletes it after some days.
 */
function download(trace: Trace): void {
  const href = URL.createObjectURL(new Blob([JSON.stringify(trace)], { type: 'application/json' }))
  Object.assign(document.createElement('a'), { href, download: `${trace.traceId}.json` }).click()
  URL.revokeObjectURL(href)
}

/**
 * A failed span that was retried, such as a COMMIT that hit a lock, does not fail the whole trace.
 */
function Outcome({ trace }: { readonly trace: Trace }): ReactNode {
  const { t } = useMessages(pageMessages)
  if (trace.errorCount === 0) return <Label tone="good">{t('trace.fine')}</Label>
  const rootSpan = trace.spans.find(({ parentId }) => parentId === '')
  if (rootSpan?.error === '') return <Label tone="waiting">{t('trace.withFailures')}</Label>
  return <Label tone="bad">{t('trace.failed')}</Label>
}

function RecentChanges({ trace }: { readonly trace: Trace }): ReactNode {
  const { t } = useMessages(pageMessages)
  const marks = useChangeMarks(
    trace.startedAt - recentChangesMs,
    trace.startedAt + trace.durationMs,
  )
  if (marks.length === 0) return null
  return (
    <div className="trace-changes">
      <span className="quiet">{t('trace.changed')}</span>
      <Marks marks={marks} />
    </div>
  )
}

/** Lists the spans in which failures originated, with their error messages. */
function Causes(props: {
  readonly causes: readonly TraceSpan[]
  readonly onSelect: (spanId: string) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const groupedCauses = Map.groupBy(props.causes, ({ service, name, error }) =>
    JSON.stringify([service, name, error]),
  )
  const causes = [...groupedCauses.values()]
  if (causes.length === 0) return null
  return (
    <ul className="trace-causes">
      {causes.slice(0, maxCauses).map((spans) => {
        const { id, service, name, error } = spans[0]!
        return (
          <li key={id}>
            <button type="button" className="text-button" onClick={() => props.onSelect(id)}>
              {shortText(name)} <span className="quiet">{shortText(service)}</span>
            </button>
            {': '}
            {shortText(error, 300)}
            {spans.length === 1 ? null : (
              <span className="quiet"> ({t('details.times', { count: spans.length })})</span>
            )}
          </li>
        )
      })}
      {causes.length > maxCauses ? (
        <li className="quiet">{t('trace.moreCauses', { count: causes.length - maxCauses })}</li>
      ) : null}
    </ul>
  )
}

/** Lists the operations with the largest shares of the critical path. */
function TimeShares(props: {
  readonly shares: readonly Share[]
  readonly onSelect: (spanId: string) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { shares } = props
  const totalMs = shares.reduce((sum, { durationMs }) => sum + durationMs, 0)
  const largestShares = shares
    .filter(({ durationMs }) => durationMs >= minShare * totalMs)
    .slice(0, 4)
  if (largestShares.length === 0 || totalMs === 0) return null
  return (
    <p className="trace-shares">
      {t('trace.timeWent')}{' '}
      {largestShares.map(({ service, name, durationMs, spanId }) => (
        <button
          key={spanId}
          type="button"
          className="text-button"
          onClick={() => props.onSelect(spanId)}
        >
          <strong className="digits">{Math.round((100 * durationMs) / totalMs)} %</strong>{' '}
          {shortText(name, 60)} <span className="quiet">{shortText(service, 40)}</span>
        </button>
      ))}
    </p>
  )
}
