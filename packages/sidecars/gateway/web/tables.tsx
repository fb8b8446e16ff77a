/** The tables of the gateways page. */
import {
  Label,
  Panel,
  RecordTable,
  useMessages,
  UserText,
  useServerNow,
} from '@settee/console/internal/web'
import type { Column } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { GatewayReport } from '../src/api.ts'
import { labelSite, listLinks, subjectOf } from '../src/status/rows.ts'
import { pageMessages } from './page-messages.ts'

type Key = keyof typeof pageMessages.en
type Cell<Row> = (row: Row) => ReactNode

const tones = {
  serving: 'good',
  silent: 'bad',
  unreadable: 'bad',
  up: 'good',
  down: 'bad',
  offered: 'good',
  notOffered: 'bad',
  linkDown: 'waiting',
} as const
const numberKeys = /^(ok|failed|refused|backlog|\w+PerSecond|concurrentCalls|maxRequestBytes)$/
const places = { state: 'mark', lastError: 'wide', stopped: 'wide', reason: 'wide' } as const

export function ReportTables({ report }: { readonly report: GatewayReport }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const site = (row: { site: string }) => row.site || null
  const kind = (row: { kind: string }) => t.orElse(row.kind, `kind.${row.kind}`)
  const direction = (row: { direction: 'in' | 'out' }) => t(`direction.${row.direction}`)
  return [
    renderTable('links', listLinks(report), {
      site: (row) => labelSite(report.sites, row.site),
      state: renderState,
      direction,
      address: (row) => wrap(row.address),
      since: (row) => format.time(row.since, now),
      expires: (row) => row.certificate && formatDay(row.certificate.expiresAt),
      lastError: (row) => wrap(t.text(row.lastError)),
    }),
    renderTable('traffic', report.traffic, {
      resource: (row) => <UserText text={row.resource} />,
      site,
      direction,
      kind,
      ok: (row) => format.count(row.ok),
      failed: (row) => format.count(row.failed),
      refused: (row) => format.count(row.refused),
    }),
    report.topics.length > 0 &&
      renderTable('topics', report.topics, {
        'kind.topic': (row) => wrap(row.topic),
        site,
        backlog: (row) => format.count(row.backlog),
        stopped: (row) => wrap(t.text(row.problem)),
      }),
    renderTable('refusals', report.refusals, {
      time: (row) => format.time(row.at, now),
      site,
      direction,
      caller: (row) => (row.caller === '' ? null : <UserText text={row.caller} />),
      resource: (row) => <UserText text={subjectOf(row) || kind(row)} />,
      reason: (row) => (
        <span className="stacked">
          <UserText text={t.text(row.detail)} lines={4} />
          <span className="quiet">{row.code}</span>
        </span>
      ),
    }),
    renderTable('quotas', report.sites, {
      site: (row) => row.name,
      callsPerSecond: ({ quota }) => format.count(quota.callsPerSecond),
      concurrentCalls: ({ quota }) => format.count(quota.concurrentCalls),
      messagesPerSecond: ({ quota }) => format.count(quota.messagesPerSecond),
      maxRequestBytes: ({ quota }) => format.bytes(quota.maxRequestBytes),
    }),
    renderTable('exports', report.exports, {
      resource: (row) => wrap(row.name),
      kind,
      to: (row) => wrap(row.to.join(', ')),
    }),
    renderTable('imports', report.imports, {
      resource: ({ name, as }) => wrap(name === as ? name : `${name} → ${as}`),
      state: renderState,
      kind,
      site: (row) => row.from,
    }),
  ]
}

/** A panel with a table. The keys of `cells` are those of the columns' titles. */
export function renderTable<Row>(
  title: Key,
  rows: readonly Row[],
  cells: Partial<Record<Key, Cell<Row>>>,
): ReactNode {
  return <TablePanel key={title} title={title} rows={rows} cells={cells} />
}

function TablePanel<Row>(props: {
  readonly title: Key
  readonly rows: readonly Row[]
  readonly cells: Partial<Record<Key, Cell<Row>>>
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { rows } = props
  const columns = Object.entries(props.cells).map(([key, render], index): Column<Row> => ({
    key,
    title: t(key as Key),
    render,
    place: index === 0 ? 'lead' : places[key as keyof typeof places],
    ...(key === 'state' && { isObvious: true }),
    ...(numberKeys.test(key) && { align: 'end' }),
  }))
  // Rows may be equal, so the position is the key.
  const rowKey = (row: Row): string => String(rows.indexOf(row))
  return (
    <Panel title={t(props.title)}>
      {rows.length === 0 ? (
        <p className="quiet">{t('none')}</p>
      ) : (
        <RecordTable label={t(props.title)} columns={columns} rows={rows} rowKey={rowKey} />
      )}
    </Panel>
  )
}

function StateLabel({ state }: { readonly state: keyof typeof tones }): ReactNode {
  const { t } = useMessages(pageMessages)
  return <Label tone={tones[state]}>{t(`state.${state}`)}</Label>
}

export function renderState({ state }: { readonly state: keyof typeof tones }): ReactNode {
  return <StateLabel state={state} />
}

/** Such as `2027-03-27`. The console's format for times omits the year. */
export function formatDay(at: number): string {
  return new Date(at).toLocaleDateString('en-CA')
}

function wrap(text: string): ReactNode {
  return text === '' ? null : <span className="gateway-text">{text}</span>
}
