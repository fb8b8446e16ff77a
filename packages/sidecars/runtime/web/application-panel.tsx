/** The runtimes, functions, subscriptions and components of one application. */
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
import type { ApplicationView, RuntimeView } from '../src/api.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

interface Props {
  readonly application: ApplicationView
}

const tones = {
  starting: 'active',
  notReady: 'bad',
  ready: 'good',
  stopping: 'active',
  silent: 'bad',
  unreadable: 'bad',
} as const

export function ApplicationPanel({ application }: Props): ReactNode {
  const { t } = useMessages(pageMessages)
  const { title, subscriptions, components, omittedCount } = application
  return (
    <Panel title={title}>
      <div className="stack">
        <Runtimes application={application} />
        <Functions application={application} />
        <Table
          heading={t('subscriptions')}
          rows={subscriptions}
          columns={[
            { title: t('topic'), place: 'lead', render: (row) => wrap(row.topic) },
            { title: t('component'), render: (row) => <UserText text={row.pubsubName} /> },
            { title: t('routes'), render: (row) => <UserText text={row.routes} lines={4} /> },
            { title: t('deadLetters'), render: (row) => wrap(row.deadLetterTopic) },
          ]}
        />
        <Table
          heading={t('components')}
          rows={components}
          columns={[
            { title: t('component'), place: 'lead', render: (row) => wrap(row.name) },
            { title: t('type'), render: (row) => wrap(row.type) },
          ]}
        />
        {omittedCount > 0 && <p className="quiet">{t('omitted', { count: omittedCount })}</p>}
      </div>
    </Panel>
  )
}

function Runtimes({ application }: Props): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const countOf = (field: 'requestCount' | 'failureCount') => (row: RuntimeView) =>
    row.report && format.count(row.report[field])
  return (
    <Table
      rows={application.runtimes}
      columns={[
        { title: t('runtime'), place: 'lead', render: (row) => wrap(row.id) },
        {
          title: t('state'),
          place: 'mark',
          render: ({ state }) => <Label tone={tones[state]}>{t(`state.${state}`)}</Label>,
        },
        { title: t('address'), render: (row) => row.ip },
        {
          title: t('appPort'),
          render: ({ report }) => report && wrap(report.appAddress || t('noPort')),
        },
        { title: t('requests'), align: 'end', render: countOf('requestCount') },
        { title: t('failures'), align: 'end', render: countOf('failureCount') },
      ]}
    />
  )
}

function Functions({ application: { functions, runtimes } }: Props): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const describe = (failure: { readonly message: string; readonly at: number } | null) =>
    failure && <div>{wrap(`${format.time(failure.at, now)}: ${failure.message}`)}</div>
  return (
    <Table
      heading={t('functions')}
      rows={functions}
      columns={[
        {
          title: t('function'),
          place: 'lead',
          render: (row) => wrap(runtimes.length > 1 ? `${row.id} (${row.runtime})` : row.id),
        },
        { title: t('file'), place: 'wide', render: (row) => wrap(row.file) },
        { title: t('instances'), align: 'end', render: (row) => format.count(row.instanceCount) },
        { title: t('calls'), align: 'end', render: (row) => format.count(row.callCount) },
        { title: t('failures'), align: 'end', render: (row) => format.count(row.failureCount) },
        {
          title: t('lastError'),
          place: 'wide',
          render: ({ hash, loadError, lastError }) =>
            (loadError ?? lastError) && (
              <>
                {loadError && <Label tone="bad">{t(hash === '' ? 'notLoaded' : 'refused')}</Label>}
                {describe(loadError)}
                {describe(lastError)}
              </>
            ),
        },
      ]}
    />
  )
}

/** It is named after its first column, and is omitted if it has no row. */
function Table<Row>(props: {
  readonly heading?: string
  readonly rows: readonly Row[]
  readonly columns: readonly Omit<Column<Row>, 'key'>[]
}): ReactNode {
  const { rows } = props
  if (rows.length === 0) return null
  const columns = props.columns.map((column) => ({ ...column, key: column.title }))
  // Shortened names may be equal, so the position is the key.
  const rowKey = (row: Row): string => String(rows.indexOf(row))
  return (
    <div>
      {props.heading && <h3 className="runtime-heading">{props.heading}</h3>}
      <RecordTable label={columns[0]!.title} columns={columns} rows={rows} rowKey={rowKey} />
    </div>
  )
}

function wrap(text: string): ReactNode {
  return text === '' ? null : <span className="runtime-text">{text}</span>
}
