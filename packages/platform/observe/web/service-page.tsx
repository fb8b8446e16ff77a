/**
 * The page of one service: charts of calls, errors and latency, marked with the changes made in
 * that period, and its operations with example traces.
 */
import {
  ApplicationLink,
  BackLink,
  EmptyState,
  linkTo,
  Loaded,
  SeriesChart,
  shortText,
  TimeRangePicker,
  useAnswer,
  useMessages,
  useServerNow,
  useTitle,
  type PageProps,
} from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import { seriesStepOf, type SeriesPoint } from '../src/api.ts'
import { observe } from './api.ts'
import { Marks, useChangeMarks } from './changes.tsx'
import { useCallStatsFormatter } from './call-stats.tsx'
import { Operations } from './operations.tsx'
import { fillIntervals } from './fill-intervals.ts'
import { useOperations } from './use-operations.ts'
import { defaultMinutes, minutesOf, periodFields } from './period.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

const page = '/map/:service'

export function ServicePage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { service = '', name = '' } = fields
  const minutes = minutesOf(fields)
  const series = useAnswer(observe, 'series', { service, name, minutes }, true)
  const { query: operations, pager } = useOperations({ service, minutes })
  useTitle(service)
  return (
    <>
      <BackLink to={linkTo('/map', periodFields(minutes))}>{t('tab.map')}</BackLink>
      <div className="toolbar">
        <div className="page-head">
          <h1>{shortText(service, 200)}</h1>
          <ApplicationLink application={service}>{t('common.application')}</ApplicationLink>
          {name === '' ? null : (
            <p className="quiet">
              {t('service.only', { name: shortText(name) })}{' '}
              <a href={linkTo(page, { service, minutes })}>{t('service.all')}</a>
            </p>
          )}
          <a href={linkTo('/traces', { service, name })}>{t('service.traces')}</a>
        </div>
        <TimeRangePicker
          page={page}
          fields={{ service, name }}
          range={{ minutes }}
          defaultMinutes={defaultMinutes}
        />
      </div>
      <Loaded query={series}>
        {(points) =>
          points.length === 0 ? (
            <EmptyState title={t('map.quiet')} hint={t('map.quietHint')} />
          ) : (
            <Charts points={points} minutes={minutes} />
          )
        }
      </Loaded>
      <Loaded query={operations}>
        {(rows) => <Operations operations={rows} minutes={minutes} />}
      </Loaded>
      {pager}
    </>
  )
}

export function Charts(props: {
  readonly points: readonly SeriesPoint[]
  readonly minutes: number
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { points, minutes } = props
  const [hoveredPoint, setHoveredPoint] = useState<SeriesPoint>()
  const windowMs = minutes * 60_000
  const stepMs = seriesStepOf(minutes)
  const formatter = useCallStatsFormatter(stepMs)
  // A new point may be more recent than the last tick of the server clock.
  const to = Math.max(useServerNow(), points.at(-1)!.at)
  const marks = useChangeMarks(to - windowMs)
  const chartProps = {
    points: fillIntervals(points, { from: to - windowMs, to }, stepMs),
    stepMs,
    from: to - windowMs,
    to,
    marks,
    pointed: hoveredPoint,
    onPoint: setHoveredPoint,
    // The last interval has only just started, and may still be empty.
    latest: points.findLast(({ callCount }) => callCount > 0),
    linkOf: ({ exampleTraceId: traceId }: SeriesPoint) =>
      traceId && linkTo('/traces/:traceId', { traceId }),
  }
  return (
    <div className="panel">
      <div className="series-columns">
        <SeriesChart
          {...chartProps}
          title={t('chart.calls')}
          formatValue={formatter.rate}
          curves={[
            { series: 'calls', name: t('chart.all'), valueOf: (point) => point.callCount },
            { series: 'errors', name: t('list.failed'), valueOf: (point) => point.errorCount },
          ]}
        />
        <SeriesChart
          {...chartProps}
          title={t('list.duration')}
          formatValue={formatter.elapsed}
          curves={[
            {
              series: 'p99',
              name: t('flow.p99'),
              valueOf: (point) => durationOf(point, point.p99Ms),
            },
            {
              series: 'p50',
              name: t('flow.p50'),
              valueOf: (point) => durationOf(point, point.p50Ms),
            },
          ]}
        />
      </div>
      <Marks marks={marks} />
    </div>
  )
}

function durationOf({ callCount }: SeriesPoint, durationMs: number): number | undefined {
  return callCount === 0 ? undefined : durationMs
}
