/**
 * The diagram of the service map. If there are few arrows, all of them have labels. Otherwise only
 * the arrows of the hovered or focused service have labels. The tables below the diagram contain
 * all the data.
 */
import { linkTo, shortText, useMessages, useWidth } from '@settee/console/internal/web'
import { useMemo, useState, type CSSProperties, type ReactNode } from 'react'
import type { ServiceMap } from '../src/api.ts'
import { useCallStatsFormatter, type CallStatsFormatter } from './call-stats.tsx'
import { errorToneOf } from './error-tone.ts'
import { layOutMap, type MapArrow, type MapNode, type NodeBox } from './map-layout.ts'
import { periodFields } from './period.ts'
import { pageMessages } from './page-messages.ts'

/** Up to this many arrows, all labels are shown. */
const maxLabels = 14
/** A diagram that would have to be smaller than this to fit is scrolled instead. */
const minZoom = 0.7

export function MapPicture({
  map,
  minutes,
}: {
  readonly map: ServiceMap
  readonly minutes: number
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const [frame, frameWidth] = useWidth<HTMLElement>()
  const layout = useMemo(() => layOutMap(map, frameWidth), [map, frameWidth])
  const [focus, setFocus] = useState<string>()
  const formatter = useCallStatsFormatter(map.windowMs)
  const hasFewArrows = layout.arrows.length <= maxLabels
  const touchesFocus = ({ call }: MapArrow): boolean => call.from === focus || call.to === focus
  const isHighlighted = (arrow: MapArrow): boolean =>
    focus === undefined ? hasFewArrows : touchesFocus(arrow)
  const { width, height } = layout
  const zoom = Math.max(minZoom, Math.min(1, Math.floor((100 * frameWidth) / width) / 100))
  return (
    <div className="panel map">
      {/* A scrollable region must be reachable with the keyboard. */}
      <section ref={frame} className="map-frame" aria-label={t('tab.map')} tabIndex={0}>
        <div
          className="map-plane"
          style={{ width, height, zoom }}
          data-dense={!hasFewArrows || undefined}
        >
          <svg width={width} height={height} aria-hidden="true">
            <Arrowheads />
            {layout.arrows.map((arrow) => (
              <Arrow
                key={arrow.path}
                arrow={arrow}
                isHighlighted={focus === undefined || touchesFocus(arrow)}
              />
            ))}
          </svg>
          {layout.nodes.map((node) => (
            <Service
              key={node.name}
              node={node}
              box={layout.box}
              isCalled={layout.arrows.some(({ call }) => call.to === node.name)}
              minutes={minutes}
              stats={map.services.find(({ name }) => name === node.name)}
              formatter={formatter}
              onFocus={setFocus}
            />
          ))}
          {layout.arrows.filter(isHighlighted).map((arrow) => (
            <ArrowLabel key={arrow.path} arrow={arrow} formatter={formatter} />
          ))}
        </div>
      </section>
      <p className="quiet map-legend">{t('map.legend')}</p>
    </div>
  )
}

function Arrowheads(): ReactNode {
  return (
    <defs>
      {['calm', 'waiting', 'bad'].map((tone) => (
        <marker
          key={tone}
          id={`arrow-${tone}`}
          className="map-head"
          data-tone={tone}
          viewBox="0 0 8 8"
          refX="1"
          refY="4"
          markerWidth="8"
          markerHeight="8"
          markerUnits="userSpaceOnUse"
          orient="auto"
        >
          <path d="M0 0L8 4L0 8Z" />
        </marker>
      ))}
    </defs>
  )
}

function Arrow(props: { readonly arrow: MapArrow; readonly isHighlighted: boolean }): ReactNode {
  const { call, path } = props.arrow
  const tone = errorToneOf(call) ?? 'calm'
  return (
    <path
      className="map-arrow"
      d={path}
      data-tone={tone}
      data-loud={props.isHighlighted}
      markerEnd={`url(#arrow-${tone})`}
      style={{ '--weight': Math.min(Math.log10(call.callCount + 1), 5) } as CSSProperties}
    />
  )
}

function ArrowLabel(props: {
  readonly arrow: MapArrow
  readonly formatter: CallStatsFormatter
}): ReactNode {
  const { arrow, formatter } = props
  const { call, x, y } = arrow
  const errors = formatter.errors(call)
  return (
    <span className="map-numbers digits" style={{ left: x, top: y }} aria-hidden="true">
      <span>
        {formatter.rate(call.callCount)} · {formatter.elapsed(call.p99Ms)}
      </span>
      {errors === '' ? null : <strong data-tone={errorToneOf(call)}>{errors}</strong>}
    </span>
  )
}

function Service(props: {
  readonly minutes: number
  readonly node: MapNode
  readonly box: NodeBox
  readonly isCalled: boolean
  /** Undefined for a pure client, and for an external system such as a database. */
  readonly stats: ServiceMap['services'][number] | undefined
  readonly formatter: CallStatsFormatter
  readonly onFocus: (name: string | undefined) => void
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { node, box, stats, formatter, onFocus } = props
  const { name, x, y } = node
  const nodeProps = {
    className: 'map-node',
    title: shortText(name, 200),
    style: { left: x, top: y, width: box.width, height: box.height },
    onPointerEnter: () => onFocus(name),
    onPointerLeave: () => onFocus(undefined),
  }
  if (stats === undefined && props.isCalled) {
    // A database is named like `postgresql orders`, and a topic like `topic orders`.
    const [system = '', ...database] = name.split(' ')
    return (
      <span {...nodeProps} data-foreign="true">
        <strong>{shortText(system)}</strong>
        <span className="quiet">{shortText(database.join(' ')) || t('map.foreign')}</span>
      </span>
    )
  }
  const errors = stats === undefined ? '' : formatter.errors(stats)
  return (
    <a
      {...nodeProps}
      href={linkTo('/map/:service', { service: name, ...periodFields(props.minutes) })}
      data-tone={stats && errorToneOf(stats)}
      onFocus={() => onFocus(name)}
      onBlur={() => onFocus(undefined)}
    >
      <strong>{shortText(name)}</strong>
      {stats === undefined ? (
        <span className="quiet">{t('map.caller')}</span>
      ) : (
        <span className="quiet digits">
          {errors === '' ? null : <span className="toned-text">{errors} · </span>}
          {formatter.rate(stats.callCount)}
          {errors === '' ? ` · ${formatter.elapsed(stats.p99Ms)}` : null}
        </span>
      )}
    </a>
  )
}
