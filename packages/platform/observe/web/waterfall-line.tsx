/** One row of the waterfall: a span, a group of similar spans, or a log line. */
import { CaretDownOutlined, CaretRightOutlined, CloseCircleFilled } from '@ant-design/icons'
import { shortText, useMessages } from '@settee/console/internal/web'
import { memo, type CSSProperties, type ReactNode } from 'react'
import type { TraceSpan } from '../src/api.ts'
import type { TimeInterval } from './critical-path.ts'
import { formatElapsed } from './elapsed.ts'
import { endOf, withDescendants, type SpanNode } from '../src/span-tree.ts'
import { joinExtents, intervalToExtent, timeToPercent, type TimeWindow } from './time-scale.ts'
import type { LogRow, RunRow, SpanRow, WaterfallRow } from './waterfall.ts'
import { pageMessages } from './page-messages.ts'

/** The data that all rows share. */
export interface LineContext {
  readonly window: TimeWindow
  readonly startedAt: number
  readonly criticalPath: ReadonlyMap<string, readonly TimeInterval[]>
  /** The colour index of each service. */
  readonly hues: ReadonlyMap<string, number>
}

interface LineProps<Row> {
  readonly id: string
  readonly index: number
  readonly row: Row
  readonly isSelected: boolean
  readonly context: LineContext
  readonly onSelect: (key: string) => void
  readonly onToggle: (key: string) => void
}

/** Longer names are truncated here, and shown in the details panel. */
const maxNameLength = 200

export const WaterfallLine: (props: LineProps<WaterfallRow>) => ReactNode = memo(
  function WaterfallLine(props: LineProps<WaterfallRow>) {
    const { row } = props
    if (row.type === 'log') return <LogLine {...props} row={row} />
    return <SpanLine {...props} row={row} />
  },
  (one, other) =>
    one.row === other.row &&
    one.index === other.index &&
    one.isSelected === other.isSelected &&
    one.onToggle === other.onToggle &&
    one.context.window === other.context.window &&
    one.context.criticalPath === other.context.criticalPath,
)

function SpanLine(props: LineProps<SpanRow | RunRow>): ReactNode {
  const { t } = useMessages(pageMessages)
  const { row, context } = props
  const nodes = row.type === 'run' ? row.nodes : [row.node]
  const { span, parent } = nodes[0]!
  const failedCount = row.type === 'run' ? row.failedCount : span.error === '' ? 0 : 1
  const name = shortText(span.name, maxNameLength) || t('trace.unnamed')
  const title = row.type === 'run' ? t('trace.run', { count: nodes.length, name }) : name
  const isParentMissing = parent === undefined && span.parentId !== ''
  const isOtherService = parent?.span.service !== span.service
  const failures =
    row.type === 'run'
      ? t('trace.failedCount', { count: failedCount })
      : shortText(span.error, maxNameLength)
  const mark = row.type === 'run' ? '' : shortText(row.mark)
  const time =
    row.type === 'run'
      ? t('trace.upTo', { duration: formatElapsed(maxDurationOf(nodes), t) })
      : formatElapsed(span.durationMs, t)
  // The label starts with the visible text, so that voice control finds the row.
  const labelParts = [
    title,
    mark,
    isParentMissing && t('trace.lostCaller'),
    isOtherService && span.service,
    failedCount > 0 && failures,
    time,
    !isOtherService && span.service,
  ]
  return (
    <Line
      {...props}
      isOpen={row.isOpen}
      hue={context.hues.get(span.service)}
      isFailed={failedCount > 0}
      label={labelParts.filter(Boolean).join(', ')}
    >
      <span className="span-name" title={`${title} · ${span.service}`}>
        <ExpandIcon isOpen={row.isOpen} onToggle={() => props.onToggle(row.key)} />
        <span className="span-title">
          {failedCount > 0 ? <CloseCircleFilled className="span-failed" /> : null}
          <span translate="no">{title}</span>
          {mark === '' ? null : <span className="span-mark"> {mark}</span>}
          {isParentMissing ? <span className="span-lost"> {t('trace.lostCaller')}</span> : null}
          {isOtherService ? <span className="span-service"> {span.service}</span> : null}
          {failedCount > 0 ? <span className="span-error"> {failures}</span> : null}
        </span>
      </span>
      <span className="span-time digits"> {time}</span>
      <span className="span-track">
        <Bars nodes={nodes} isClosed={row.isOpen === false} context={context} />
      </span>
    </Line>
  )
}

function LogLine(props: LineProps<LogRow>): ReactNode {
  const { t } = useMessages(pageMessages)
  const { row, context } = props
  const { level, message, at } = row.log
  const text = shortText(message, 300)
  return (
    <Line {...props} label={`${t(`level.${level}`)}, ${text}`} level={level}>
      <span className="log-text">
        <span className="log-level">{t(`level.${level}`)}</span> {text}
      </span>
      <span className="span-track">
        <i className="log-mark" style={{ left: `${timeToPercent(context.window, at)}%` }} />
      </span>
    </Line>
  )
}

function Line(
  props: LineProps<WaterfallRow> & {
    readonly label: string
    readonly isOpen?: boolean | undefined
    readonly hue?: number | undefined
    readonly isFailed?: boolean
    readonly level?: string
    readonly children: ReactNode
  },
): ReactNode {
  const { row, index, isOpen } = props
  return (
    // The enclosing tree handles keyboard events.
    <div
      id={props.id}
      role="treeitem"
      className="waterfall-line"
      aria-level={row.depth + 1}
      aria-expanded={isOpen}
      aria-selected={props.isSelected}
      aria-label={props.label}
      data-type={row.type}
      data-hue={props.hue}
      data-failed={props.isFailed || undefined}
      data-level={props.level}
      style={{ '--index': index, '--depth': Math.min(row.depth, 24) } as CSSProperties}
      onClick={() => props.onSelect(row.key)}
      onDoubleClick={() => (isOpen === undefined ? undefined : props.onToggle(row.key))}
    >
      {props.children}
    </div>
  )
}

/** The expand icon, for the mouse. Keyboard users press the arrow keys. */
function ExpandIcon(props: {
  readonly isOpen: boolean | undefined
  readonly onToggle: () => void
}): ReactNode {
  if (props.isOpen === undefined) return <span className="twist" />
  return (
    <span
      className="twist"
      onClick={(event) => {
        event.stopPropagation()
        props.onToggle()
      }}
    >
      {props.isOpen ? <CaretDownOutlined /> : <CaretRightOutlined />}
    </span>
  )
}

function Bars(props: {
  readonly nodes: readonly SpanNode[]
  readonly isClosed: boolean
  readonly context: LineContext
}): ReactNode {
  const { nodes, context } = props
  const spans = nodes.map(({ span }) => span)
  const { window: visibleWindow, criticalPath } = context
  const toExtent = (from: number, to: number) => intervalToExtent(visibleWindow, from, to) ?? []
  const extentsOf = (spanList: readonly TraceSpan[]) =>
    spanList.flatMap((span) => toExtent(span.startedAt, endOf(span)))
  // A collapsed row also shows the critical path of its descendants. Otherwise the path would have
  // a gap.
  const criticalExtents = (props.isClosed ? withDescendants(nodes) : nodes)
    .flatMap(({ span }) => criticalPath.get(span.id) ?? [])
    .flatMap(([from, to]) => toExtent(from, to))
  const failures = spans.length === 1 ? [] : spans.filter(({ error }) => error !== '')
  const layers = [
    ['span-bar', joinExtents(extentsOf(spans), 0)],
    ['span-path', joinExtents(criticalExtents, 0.5)],
    ['span-failure', joinExtents(extentsOf(failures), 0)],
  ] as const
  return layers.flatMap(([className, extents]) =>
    extents.map(({ left, width }) => (
      <i
        key={`${className} ${left} ${width}`}
        className={className}
        style={{ left: `${left}%`, width: `${width}%` }}
      />
    )),
  )
}

function maxDurationOf(nodes: readonly SpanNode[]): number {
  return nodes.reduce((max, { span }) => Math.max(max, span.durationMs), 0)
}
