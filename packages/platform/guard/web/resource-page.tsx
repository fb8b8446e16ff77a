/** The page of one resource: its calls per second, and its rules. */
import {
  ApiError,
  BackLink,
  Label,
  linkTo,
  Loaded,
  PageHead,
  SeriesChart,
  system,
  useAnswer,
  useMessages,
  type PageProps,
} from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import type { Figures, ResourceRow } from '../src/api.ts'
import { guard } from './api.ts'
import { formatApplication, linkOf, TriggeredRule } from './guard-card.tsx'
import { meanMsOf } from './resources-page.tsx'
import { RulePanel } from './rule-panel.tsx'
import { pageMessages } from './page-messages.ts'
import './section.css'

export function ResourcePage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application = '', resource = '', namespace = 'default' } = fields
  const name = { application, resource, namespace }
  const query = useAnswer(guard, 'seconds', name)
  const isUnreported = query.error instanceof ApiError && query.error.status === 404
  const hint = !isUnreported &&
    query.data && {
      hint: t(query.data.direction, { application: formatApplication(query.data) }),
    }
  return (
    <>
      <BackLink to={linkTo('/guard')}>{t('nav')}</BackLink>
      <PageHead title={resource} {...hint} />
      {isUnreported ? (
        <>
          <p className="toned-notice" data-tone="waiting">
            {t('unreported', { application: formatApplication(name) })}
          </p>
          <RulePanel key={linkOf(name)} row={name} />
        </>
      ) : (
        <Loaded key={linkOf(name)} query={query}>
          {(row) => (
            <>
              <Charts row={row} seconds={row.seconds} />
              <RulePanel
                row={row}
                calls={{ direction: row.direction, lastSecond: row.seconds.at(-1)! }}
              />
            </>
          )}
        </Loaded>
      )}
    </>
  )
}

const curves = [
  ['calls', 'passedCount'],
  ['refused', 'refusedCount'],
  ['monitored', 'monitoredCount'],
  ['errors', 'errorCount'],
] as const

function Charts(props: {
  readonly row: ResourceRow
  readonly seconds: readonly Figures[]
}): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { row, seconds: points } = props
  const [hoveredPoint, onPoint] = useState<Figures>()
  const { data: changes = [] } = useAnswer(system, 'changes')
  const [from, latest] = [points[0]!.at, points.at(-1)!]
  const changeMarkers = changes
    .filter(
      ({ at, outcome, request }) =>
        at >= from &&
        outcome === 'done' &&
        (request['application'] ?? request['dataId']) === row.application,
    )
    .map(({ at, by, why }) => ({ at, text: `${by}: ${why}` }))
  const chartProps = {
    points,
    from,
    to: latest.at,
    stepMs: 1000,
    marks: changeMarkers,
    latest,
    pointed: hoveredPoint,
    onPoint,
  }
  const selectedPoint = hoveredPoint ?? latest
  return (
    <div className="panel guard-charts">
      <SeriesChart
        {...chartProps}
        title={t('calls')}
        formatValue={format.count}
        curves={curves.map(([series, key]) => ({
          series,
          name: t(key),
          valueOf: (one: Figures) => one[key],
        }))}
      />
      <p className="guard-acting">
        {hoveredPoint && <span className="digits">{format.time(hoveredPoint.at, latest.at)}</span>}
        {selectedPoint.rule === null ? (
          <Label tone="good">{t('noRuleTriggered')}</Label>
        ) : (
          <TriggeredRule figures={selectedPoint} />
        )}
        {selectedPoint.rule && (
          <code className="quiet">{`guard.${selectedPoint.rule.kind}[${selectedPoint.rule.index}]`}</code>
        )}
        {row.openCount === 0 ? null : <span>{t('openOnInstances', { count: row.openCount })}</span>}
      </p>
      <SeriesChart
        {...chartProps}
        title={t('latency')}
        formatValue={(ms) => t('unit.ms', { n: format.rate(ms) })}
        curves={[{ series: 'calls', name: t('mean'), valueOf: meanMsOf }]}
      />
    </div>
  )
}
