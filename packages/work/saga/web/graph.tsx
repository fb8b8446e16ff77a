/** Draws a saga as boxes and arrows. Each status has a symbol and a label as well as a colour. */
import { Label, Panel, useMessages } from '@settee/console/internal/web'
import { undoSuffix } from '@settee/durable/internal/text'
import { toneOf } from '@settee/durable/internal/web'
import { useLayoutEffect, useMemo, useRef, type ReactNode } from 'react'
import type { Drawing } from '../src/api.ts'
import { layOut, type Box, type Layout } from './layout.ts'
import { pageMessages } from './page-messages.ts'
import { isWithin, type Progress, type Status, type Visit } from './progress.ts'
import './section.css'

interface GraphProps {
  readonly drawing: Drawing
  readonly progress?: Progress | undefined
}

/** The width of a phone screen in px. On a phone a wider graph is scaled down. */
const phoneWidth = 320

// prettier-ignore
const statusSymbols: Readonly<Record<Status, string>> = {
  running: '▸', resting: '…', halted: '■', reached: '●', succeeded: '✓', failed: '✕', unknown: '?', skipped: '»',
}

export function Graph({
  children,
  ...props
}: GraphProps & { readonly children?: ReactNode }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { states, findings } = props.drawing
  const layout = useMemo(() => layOut(states), [states])
  const frame = useRef<HTMLDivElement>(null)
  useLayoutEffect(() => {
    // If the graph is too wide, scroll to its start state.
    const { scrollWidth, clientWidth } = frame.current!
    frame.current!.scrollLeft =
      (scrollWidth * (layout.boxes[0]?.x ?? 0)) / layout.width - clientWidth / 2
  }, [layout])
  const remarks = [
    states.length === 0 ? t('noGraph') : findings.length === 0 && t('noFindings'),
    states.some(({ ways }) => ways.some(({ isCatch }) => isCatch)) && t('catches'),
  ]
  return (
    <Panel title={t('graph')} aside={remarks.filter(Boolean).join(' · ')}>
      {children}
      <div
        ref={frame}
        className="saga-graph"
        data-wide={layout.width > phoneWidth}
        role="group"
        aria-label={t('graph')}
        tabIndex={0}
      >
        <Flow {...props} layout={layout} />
      </div>
    </Panel>
  )
}

function Flow({ layout, ...props }: GraphProps & { readonly layout: Layout }): ReactNode {
  const { width, height, boxes, arrows } = layout
  const isTaken = ({ way }: Layout['arrows'][number]) => props.progress?.taken.has(way) === true
  return (
    <div className="saga-flow" style={{ width, height }}>
      <svg width={width} height={height} aria-hidden="true">
        {arrows
          .toSorted((one, other) => Number(isTaken(one)) - Number(isTaken(other)))
          .map((arrow, index) => (
            <g key={index} data-taken={isTaken(arrow)}>
              <path
                d={`${arrow.path}m-4 -6l4 6m4 -6l-4 6`}
                strokeDasharray={arrow.way.isCatch ? '7 4' : undefined}
              />
              {arrow.from.type === 'choice' ? (
                <text x={arrow.x - 11} y={arrow.y + 13}>
                  {arrow.from.ways.indexOf(arrow.way) + 1}
                </text>
              ) : null}
            </g>
          ))}
      </svg>
      {boxes.map((box) => (
        <State key={box.state.name} {...props} box={box} />
      ))}
    </div>
  )
}

function State({ box, ...props }: GraphProps & { readonly box: Box }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { x, y, width, height, inner } = box
  const { flow, name, type, marks, event, undo, ways } = box.state
  const visit = props.progress?.visits.get(flow + name)
  const undoVisit = props.progress?.visits.get(flow + name + undoSuffix)
  // A compensated step must not look as if it were still in effect.
  const status = undoVisit?.status === 'succeeded' ? 'compensated' : (undoVisit ?? visit)?.status
  // A wait fails only when its time limit is exceeded.
  const hasTimedOut = type === 'wait' && visit?.status === 'failed'
  return (
    <div
      className="saga-state"
      role="group"
      aria-label={name}
      aria-current={props.progress?.last === flow + name ? 'step' : undefined}
      data-tone={status && toneOf(status)}
      style={{ left: x - width / 2, top: y, width, height }}
    >
      <p>
        <b title={name}>{name}</b>
        <FindingMarkers {...props} box={box} />
      </p>
      <p>
        <StatusSymbol visit={visit} hasTimedOut={hasTimedOut} />
        {(type === 'task' ? marks.filter((one) => one !== 'compensable') : [type]).map((mark) => (
          <span key={mark} data-mark={mark} title={event}>
            {t.orElse(mark, `mark.${hasTimedOut ? 'noEvent' : mark}`, { event })}
          </span>
        ))}
      </p>
      {(type === 'choice' ? ways : []).map(({ label }, index) => (
        <p key={index} className="saga-line">
          {index + 1} <code title={label}>{label || t('otherwise')}</code>
        </p>
      ))}
      {inner.length === 0 ? null : (
        <div className="saga-inner">
          {inner.map((layout, index) => (
            <Flow key={index} {...props} layout={layout} />
          ))}
        </div>
      )}
      {undo === '' ? null : (
        <p className="saga-line" title={undo}>
          <span>
            ↺ {/* The line has no room for both the word and the attempts. */}
            <span className={hasRetries(undoVisit) ? 'visually-hidden' : undefined}>
              {t(undoVisit ? 'undo' : 'compensable')}
            </span>
          </span>{' '}
          <StatusSymbol visit={undoVisit} />
        </p>
      )}
      {ways.length === 0 ? null : (
        <span className="visually-hidden">
          {t('leadsTo', { states: ways.map(({ to }) => to).join(', ') })}
        </span>
      )}
    </div>
  )
}

function hasRetries(visit: Visit | undefined): boolean {
  return visit !== undefined && visit.attemptCount > visit.count
}

function StatusSymbol({
  visit,
  hasTimedOut = false,
}: {
  readonly visit: Visit | undefined
  readonly hasTimedOut?: boolean
}): ReactNode {
  const { t } = useMessages(pageMessages)
  if (visit === undefined) return null
  const { status, count, attemptCount } = visit
  const label =
    t(hasTimedOut ? 'status.timedOut' : `status.${status}`) + (count > 1 ? ` ×${count}` : '')
  const text = hasRetries(visit) ? t('attempts', { status: label, count: attemptCount }) : label
  return (
    <span className="saga-sign" data-tone={toneOf(status)} title={text}>
      {statusSymbols[status]} {text}
    </span>
  )
}

/**
 * Shows the numbers of a state's findings. Findings in a called machine appear at the calling
 * state.
 */
function FindingMarkers({
  drawing,
  box: { state },
}: GraphProps & { readonly box: Box }): ReactNode {
  const { t } = useMessages(pageMessages)
  if (isWithin('sub', drawing.states, state.flow)) return null
  return drawing.findings.map(({ rule, severity, message, values, state: name }, index) =>
    name === state.name ? (
      <span
        key={index}
        className="saga-sign"
        data-tone={severity === 'error' ? 'bad' : 'waiting'}
        title={t.orElse(message, rule, values)}
      >
        ▲{index + 1}
      </span>
    ) : null,
  )
}

export function Findings({ findings }: Drawing): ReactNode {
  const { t } = useMessages(pageMessages)
  return findings.length === 0 ? null : (
    <Panel title={t('findings')}>
      <ol className="stack durable-text">
        {findings.map(({ rule, severity, message, values, position, betterOrder }, index) => (
          <li key={index}>
            <Label tone={severity === 'error' ? 'bad' : 'waiting'} title={rule}>
              {t.orElse(severity, `severity.${severity}`)} ▲{index + 1}
            </Label>{' '}
            {t.orElse(message, rule, values)} <code className="quiet">{position}</code>
            {betterOrder.length === 0 ? null : (
              <p className="quiet">{t('betterOrder', { order: betterOrder.join(' → ') })}</p>
            )}
          </li>
        ))}
      </ol>
    </Panel>
  )
}
