/** The routes, upstreams and upgrades of a sidecar. */
import { Label, Panel, RecordTable, useMessages, useServerNow } from '@settee/console/internal/web'
import type { Column } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { EndpointRow, RouteRow, SidecarReport, UpgradeRow } from '../src/api.ts'
import { Omitted } from './list-page.tsx'
import { pageMessages } from './page-messages.ts'

interface Props {
  readonly report: SidecarReport
}

export const healthTones = {
  healthy: 'good',
  unhealthy: 'bad',
  ejected: 'waiting',
  starting: 'active',
  draining: 'active',
  unchecked: 'calm',
} as const
/** An IPv4 address with its port stays on one line. */
const maxUnbrokenAddress = 21
const outcomeTones = { moved: 'good', drained: 'waiting', failed: 'bad' } as const

export function RoutesPanel({ report }: Props): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const columns: Column<RouteRow>[] = [
    { key: 'route', title: t('route'), place: 'lead', render: (row) => wrap(row.name) },
    {
      key: 'match',
      title: t('match'),
      render: (row) => wrap(row.match || (row.to && t('matchesAll'))),
    },
    {
      key: 'to',
      title: t('upstream'),
      render: ({ to, answer }) =>
        wrap(answer ? t(answer.kind, { status: String(answer.status) }) : to),
    },
    {
      key: 'requests',
      title: t('requests'),
      align: 'end',
      render: (row) => format.count(row.requestCount),
    },
    {
      key: 'failures',
      title: t('failures'),
      align: 'end',
      render: (row) => format.count(row.failureCount),
    },
    {
      key: 'failure',
      title: t('lastFailure'),
      place: 'wide',
      render: (row) => wrap(row.lastFailure),
    },
  ]
  return (
    <TablePanel
      title={t('routes')}
      columns={columns}
      rows={report.routes}
      count={report.routeCount}
    />
  )
}

export function EndpointsPanel({ report }: Props): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const columns: Column<EndpointRow>[] = [
    {
      key: 'upstream',
      title: t('upstream'),
      place: 'lead',
      render: (row) => wrap(`${row.upstream} ${row.service}`),
    },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      isObvious: true,
      render: ({ state }) => <Label tone={healthTones[state]}>{t(`health.${state}`)}</Label>,
    },
    {
      key: 'address',
      title: t('address'),
      render: ({ address }) => (address.length > maxUnbrokenAddress ? wrap(address) : address),
    },
    {
      key: 'connections',
      title: t('connections'),
      align: 'end',
      render: (row) => format.count(row.connectionCount),
    },
    {
      key: 'pending',
      title: t('pending'),
      align: 'end',
      render: (row) => format.count(row.pendingCount),
    },
    { key: 'problem', title: t('reason'), place: 'wide', render: (row) => wrap(row.problem) },
  ]
  return (
    <TablePanel
      title={t('upstreams')}
      columns={columns}
      rows={report.endpoints}
      count={report.endpointCount}
    />
  )
}

export function UpgradesPanel({ report: { upgrades, upgradeProblem: problem } }: Props): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const columns: Column<UpgradeRow>[] = [
    { key: 'time', title: t('time'), place: 'lead', render: (row) => format.time(row.at, now) },
    {
      key: 'outcome',
      title: t('outcome'),
      place: 'mark',
      isObvious: true,
      render: ({ outcome }) => (
        <Label tone={outcomeTones[outcome]}>{t(`outcome.${outcome}`)}</Label>
      ),
    },
    {
      key: 'release',
      title: t('release'),
      render: (row) => wrap(`${row.fromVersion || '?'} → ${row.toVersion || '?'}`),
    },
    {
      key: 'moved',
      title: t('moved'),
      align: 'end',
      render: (row) => format.count(row.movedCount),
    },
    {
      key: 'drained',
      title: t('drained'),
      align: 'end',
      render: (row) => format.count(row.drainedCount),
    },
    {
      key: 'pause',
      title: t('pause'),
      align: 'end',
      render: (row) => format.duration(row.pauseMs),
    },
    { key: 'reason', title: t('reason'), place: 'wide', render: (row) => wrap(row.reason) },
  ]
  return (
    <TablePanel title={t('upgrades')} columns={columns} rows={upgrades} count={upgrades.length}>
      {problem !== '' && <p className="quiet mesh-text">{t('onlyDrains', { problem })}</p>}
    </TablePanel>
  )
}

function TablePanel<Row>(props: {
  readonly title: string
  readonly columns: readonly Column<Row>[]
  readonly rows: readonly Row[]
  /** Includes the rows that the sidecar has omitted. */
  readonly count: number
  readonly children?: ReactNode
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { title, columns, rows } = props
  // Shortened names may be equal, so the position is the key.
  const rowKey = (row: Row): string => String(rows.indexOf(row))
  return (
    <Panel title={title}>
      {rows.length === 0 ? (
        <p className="quiet">{t('none')}</p>
      ) : (
        <RecordTable label={title} columns={columns} rows={rows} rowKey={rowKey} />
      )}
      <Omitted count={props.count - rows.length} />
      {props.children}
    </Panel>
  )
}

function wrap(text: string): ReactNode {
  return text === '' ? null : <span className="mesh-text">{text}</span>
}
