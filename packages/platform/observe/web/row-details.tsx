/** The details panel of the selected span, span group or log line. */
import { CloseOutlined } from '@ant-design/icons'
import { CopyButton, Facts, linkTo, shortText, useMessages } from '@settee/console/internal/web'
import { Button } from 'antd'
import { useState, type ReactNode } from 'react'
import type { TraceLog, TraceSpan } from '../src/api.ts'
import type { TimeInterval } from './critical-path.ts'
import { formatElapsed } from './elapsed.ts'
import { endOf } from '../src/span-tree.ts'
import type { TimeWindow } from './time-scale.ts'
import type { RunRow, WaterfallRow } from './waterfall.ts'
import { pageMessages } from './page-messages.ts'

/** The number of characters shown of a long text until the user expands it. */
const previewLength = 600

interface DetailsContext {
  readonly startedAt: number
  readonly criticalPath: ReadonlyMap<string, readonly TimeInterval[]>
  readonly onSelect: (spanId: string) => void
  readonly onZoom: (window: TimeWindow) => void
}

export function RowDetails(
  props: DetailsContext & { readonly row: WaterfallRow; readonly onClose: () => void },
): ReactNode {
  const { t } = useMessages(pageMessages)
  const { row } = props
  return (
    <aside className="panel span-details" aria-label={t('details.title')}>
      <Button
        className="span-details-close"
        type="text"
        size="small"
        aria-label={t('details.close')}
        icon={<CloseOutlined />}
        onClick={props.onClose}
      />
      {row.type === 'log' ? <LogDetails log={row.log} {...props} /> : null}
      {row.type === 'run' ? <RunDetails run={row} {...props} /> : null}
      {row.type === 'span' ? <SpanDetails span={row.node.span} {...props} /> : null}
    </aside>
  )
}

function SpanDetails(props: DetailsContext & { readonly span: TraceSpan }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { span, criticalPath, startedAt } = props
  const selfRanges = criticalPath.get(span.id)
  const selfMs = selfRanges?.reduce((sum, [from, to]) => sum + to - from, 0)
  const { xid, 'tx.lock.holder': holder, 'at.driver_ms': driverMs } = span.attributes
  const hasDriverTime = typeof driverMs === 'number'
  return (
    <>
      <Title name={span.name || t('trace.unnamed')} service={span.service} />
      {span.error === '' ? null : <LongText className="span-details-error" text={span.error} />}
      <Facts
        facts={[
          [t('details.kind'), t(`kind.${span.kind}`)],
          [t('details.start'), `+${formatElapsed(span.startedAt - startedAt, t)}`],
          [t('trace.duration'), formatElapsed(span.durationMs, t)],
          [t('details.inDriver'), hasDriverTime ? formatElapsed(driverMs, t) : null],
          [
            t('details.inSettee'),
            hasDriverTime ? formatElapsed(Math.max(span.durationMs - driverMs, 0), t) : null,
          ],
          [t('details.onPath'), selfMs === undefined ? null : formatElapsed(selfMs, t)],
          [t('details.id'), <code key="id">{span.id}</code>],
        ]}
      />
      <p className="span-details-links">
        {xid === undefined ? null : (
          <a href={linkTo('/transactions/:xid', { xid })}>{t('details.transaction')}</a>
        )}
        {holder === undefined ? null : (
          <a href={linkTo('/transactions/:xid', { xid: holder })}>{t('details.holder')}</a>
        )}
        <MessageLink attributes={span.attributes} />
        <a href={linkTo('/traces', { service: span.service, name: span.name })}>
          {t('details.similar')}
        </a>
        <a href={linkTo('/map/:service', { service: span.service })}>{t('details.service')}</a>
        <button
          type="button"
          className="text-button"
          onClick={() => props.onZoom({ from: span.startedAt, to: endOf(span) })}
        >
          {t('details.zoom')}
        </button>
      </p>
      <Attributes attributes={span.attributes} onSelect={props.onSelect} />
    </>
  )
}

function RunDetails(props: DetailsContext & { readonly run: RunRow }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const spans = props.run.nodes.map(({ span }) => span)
  const byDuration = spans.toSorted((one, other) => other.durationMs - one.durationMs)
  const slowest = byDuration[0]!
  const failedSpans = spans.filter(({ error }) => error !== '')
  const reasons = Map.groupBy(failedSpans, ({ error }) => error)
  return (
    <>
      <Title name={slowest.name || t('trace.unnamed')} service={slowest.service} />
      <Facts
        facts={[
          [t('trace.spans'), format.count(spans.length)],
          [t('details.failed'), failedSpans.length === 0 ? null : format.count(failedSpans.length)],
          [t('details.median'), formatElapsed(byDuration[spans.length >> 1]!.durationMs, t)],
          [
            t('details.slowest'),
            <button
              key="slowest"
              type="button"
              className="text-button"
              onClick={() => props.onSelect(slowest.id)}
            >
              {formatElapsed(slowest.durationMs, t)}
            </button>,
          ],
        ]}
      />
      <ul className="span-details-reasons">
        {[...reasons].slice(0, 10).map(([error, spansWithError]) => (
          <li key={error}>
            <button
              type="button"
              className="text-button"
              onClick={() => props.onSelect(spansWithError[0]!.id)}
            >
              {t('details.times', { count: spansWithError.length })}
            </button>{' '}
            {shortText(error, 200)}
          </li>
        ))}
      </ul>
    </>
  )
}

function LogDetails(props: DetailsContext & { readonly log: TraceLog }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { log, startedAt } = props
  return (
    <>
      <Title name={t(`level.${log.level}`)} service={log.service} />
      <LongText className="span-details-message" text={log.message} />
      <Facts
        facts={[
          [t('details.start'), `+${formatElapsed(log.at - startedAt, t)}`],
          [t('details.component'), log.component === '' ? null : log.component],
        ]}
      />
      <Attributes attributes={log.attributes} onSelect={props.onSelect} />
    </>
  )
}

function Title(props: { readonly name: string; readonly service: string }): ReactNode {
  return (
    <div>
      <h2>{shortText(props.name, previewLength)}</h2>
      <p className="quiet">{shortText(props.service, previewLength)}</p>
    </div>
  )
}

function Attributes(
  props: Pick<DetailsContext, 'onSelect'> & { readonly attributes: TraceSpan['attributes'] },
): ReactNode {
  const { t } = useMessages(pageMessages)
  const entries = Object.entries(props.attributes)
  if (entries.length === 0) return <p className="quiet">{t('details.noAttributes')}</p>
  return (
    <dl className="attributes" translate="no">
      {entries.map(([name, value]) => (
        <div key={name}>
          <dt>{shortText(name, previewLength)}</dt>
          <dd>
            <AttributeText name={name} text={String(value)} onSelect={props.onSelect} />
            <CopyButton what={shortText(name, 40)} text={String(value)} />
          </dd>
        </div>
      ))}
    </dl>
  )
}

/**
 * Renders an attribute value. A span link becomes a hyperlink to that span, in this trace or
 * another.
 */
function AttributeText({
  name,
  text,
  onSelect,
}: Pick<DetailsContext, 'onSelect'> & { readonly name: string; readonly text: string }): ReactNode {
  const [, traceId, span = ''] = /^([\da-f]{32})-([\da-f]{16})$/.exec(text) ?? []
  if (traceId === undefined || !name.startsWith('link.')) return <LongText text={text} />
  return (
    <a
      className="long-text"
      href={linkTo('/traces/:traceId', { traceId, span })}
      onClick={() => onSelect(span)}
    >
      {text}
    </a>
  )
}

/** Links to a message. Only Settee's own queue has pages in the console. */
function MessageLink({
  attributes,
}: {
  readonly attributes: Readonly<Record<string, unknown>>
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { 'messaging.destination.name': topic, 'messaging.message.id': id } = attributes
  if (attributes['messaging.system'] !== 'settee') return null
  return <a href={linkTo('/topics/:topic/messages/:id', { topic, id })}>{t('details.message')}</a>
}

/** Shows the start of a long text, with a button to expand it. */
function LongText(props: { readonly text: string; readonly className?: string }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const [isExpanded, setExpanded] = useState(false)
  const text = isExpanded ? props.text : props.text.slice(0, previewLength)
  const omittedCount = props.text.length - text.length
  return (
    <span className={`long-text ${props.className ?? ''}`}>
      {text === '' ? t('details.emptyText') : text}
      {omittedCount === 0 ? null : (
        <>
          {'… '}
          <button type="button" className="text-button" onClick={() => setExpanded(true)}>
            {t('details.more', { count: format.count(omittedCount) })}
          </button>
        </>
      )}
    </span>
  )
}
