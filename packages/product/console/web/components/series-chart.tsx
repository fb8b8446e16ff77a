/**
 * A time series chart. Hovering shows the values at a time, and a click opens a sample trace from
 * that time. Markers show when operators made changes.
 */
import type { ReactNode } from 'react'
import { useServerNow } from '../live/answers.ts'
import { drawCurve, roundCeiling, type ChartBox } from '../series-shape.ts'
import { useMessages } from '../messages/language.tsx'

interface TimedPoint {
  readonly at: number
}

const size = { width: 600, height: 110 }

interface ChartCurve<Point> {
  /** The name of the series, such as `errors`, which selects the colour. */
  readonly series: string
  readonly name: string
  /**
   * Returns undefined if there is no value. For example, an interval without calls has no latency.
   */
  readonly valueOf: (point: Point) => number | undefined
}

export interface ChartMark {
  readonly at: number
  readonly text: string
}

interface SeriesChartProps<Point> {
  readonly title: string
  /** List the curve with the highest values first, so that it does not hide the others. */
  readonly curves: readonly ChartCurve<Point>[]
  readonly points: readonly Point[]
  readonly stepMs: number
  readonly from: number
  readonly to: number
  readonly marks: readonly ChartMark[]
  /** Formats a value of a curve. Default: the plain number. */
  readonly formatValue?: (value: number) => string
  /** The point whose values are shown while no point is hovered. */
  readonly latest: Point | undefined
  /** Returns the link for a click on a point; empty for no link. */
  readonly linkOf?: (point: Point) => string
  /** The point that is hovered on any chart of the page. `onPoint` is called when it changes. */
  readonly pointed: Point | undefined
  readonly onPoint: (point: Point | undefined) => void
}

export function SeriesChart<Point extends TimedPoint>(props: SeriesChartProps<Point>): ReactNode {
  const { t, format } = useMessages()
  const now = useServerNow()
  const { title, curves, points, pointed: hoveredPoint, from, to } = props
  const formatValue = props.formatValue ?? String
  const maxValue = Math.max(
    0,
    ...points.flatMap((point) => curves.map((one) => one.valueOf(point) ?? 0)),
  )
  const ceiling = roundCeiling(maxValue)
  const displayedPoint = hoveredPoint ?? props.latest
  const formatCurve = (valueOf: ChartCurve<Point>['valueOf']): string =>
    formatValue((displayedPoint && valueOf(displayedPoint)) ?? 0)
  const valueLabels = curves.map(({ name, valueOf }) => `${name} ${formatCurve(valueOf)}`)
  const leftOffsetOf = (at: number): string => `${(100 * (at - from)) / (to - from)}%`
  return (
    <figure className="series">
      <figcaption>
        <h2>{title}</h2>
        <ul aria-hidden="true">
          {curves.map(({ series, name, valueOf }) => (
            <li key={series} data-curve={series}>
              {name} <strong className="digits">{formatCurve(valueOf)}</strong>
            </li>
          ))}
          <li className="quiet digits">
            {displayedPoint === undefined ? '' : format.time(displayedPoint.at, now)}
          </li>
        </ul>
      </figcaption>
      <div className="series-plot" onPointerLeave={() => props.onPoint(undefined)}>
        <Curves
          curves={curves}
          points={points}
          box={{ ...size, from, to, ceiling }}
          label={`${title}: ${valueLabels.join(', ')}; ${t('chart.peak', { value: formatValue(maxValue) })}`}
        />
        <span className="series-scale digits" aria-hidden="true">
          {formatValue(ceiling)}
        </span>
        {props.marks.map(({ at, text }) => (
          <i
            key={`${at} ${text}`}
            className="series-mark"
            style={{ left: leftOffsetOf(at) }}
            title={text}
          />
        ))}
        {hoveredPoint === undefined ? null : (
          <i className="series-cursor" style={{ left: leftOffsetOf(hoveredPoint.at) }} />
        )}
        {points.map((point) => (
          <PointTarget
            key={point.at}
            point={point}
            href={props.linkOf?.(point) ?? ''}
            left={leftOffsetOf(point.at - props.stepMs / 2)}
            width={`${(100 * props.stepMs) / (to - from)}%`}
            onPoint={props.onPoint}
          />
        ))}
      </div>
      <div className="series-times quiet digits" aria-hidden="true">
        <span>{format.time(from, now)}</span>
        <span>{format.time(to, now)}</span>
      </div>
    </figure>
  )
}

function Curves<Point extends TimedPoint>(props: {
  readonly curves: readonly ChartCurve<Point>[]
  readonly points: readonly Point[]
  readonly box: ChartBox
  /** The text alternative of the chart. */
  readonly label: string
}): ReactNode {
  const { width, height } = props.box
  return (
    <svg
      viewBox={`0 0 ${width} ${height}`}
      preserveAspectRatio="none"
      role="img"
      aria-label={props.label}
    >
      {[0.5, height / 2, height - 0.5].map((y) => (
        <line key={y} x1="0" x2={width} y1={y} y2={y} />
      ))}
      {props.curves.map(({ series, valueOf }) => {
        const values = props.points.map((point) => ({ at: point.at, value: valueOf(point) }))
        const { line, area } = drawCurve(values, props.box)
        return (
          <g key={series} data-curve={series}>
            <path className="area" d={area} />
            <path d={line} />
          </g>
        )
      })}
    </svg>
  )
}

/**
 * The area of a point that responds to mouse and touch. Keyboard users find the same example traces
 * in the table.
 */
function PointTarget<Point>(props: {
  readonly point: Point
  readonly href: string
  readonly left: string
  readonly width: string
  readonly onPoint: (point: Point) => void
}): ReactNode {
  const { point, href, left, width } = props
  const attributes = {
    className: 'series-moment',
    style: { left, width },
    onPointerEnter: () => props.onPoint(point),
  }
  if (href === '') return <span {...attributes} />
  return <a {...attributes} href={href} tabIndex={-1} aria-hidden="true" />
}
