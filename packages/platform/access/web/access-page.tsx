/** Shows the rule files, observed traffic, tokens, revocations and processes that lag. */
import {
  Breakable,
  IncidentNotices,
  Label,
  Loaded,
  PageHead,
  Panel,
  UserText,
} from '@settee/console/internal/web'
import {
  follow,
  linkTo,
  ReasonDialog,
  RecordTable,
  SearchField,
} from '@settee/console/internal/web'
import { useAnswer, useMessages, usePages, useServerNow } from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { CertificateRow, FileRow, InstanceRow, TokenRow, TrafficRow } from '../src/api.ts'
import type { UnusedRow } from '../src/api.ts'
import { fromQueueName } from '../src/core/queue-names.ts'
import { shortNameOf } from '../src/core/resource-names.ts'
import { access } from './api.ts'
import { pageMessages } from './page-messages.ts'

type Key = keyof typeof pageMessages.en
/** Each column by the key of its title. The first is the heading of a card. */
type Cells<Row> = Partial<Record<Key, Column<Row>['render']>>

const trafficLimit = 50
const numericColumns = new Set(['rules', 'processes', 'refused', 'wouldRefuse', 'allowed'])

export function AccessPage({ fields }: PageProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const fileQuery = useAnswer(access, 'list')
  const files: Cells<FileRow> = {
    file: ({ name }) => <strong className="breakable">{name}</strong>,
    mode: ({ mode }) => <Label tone={mode === 'enforce' ? 'good' : 'calm'}>{t(mode)}</Label>,
    rules: ({ ruleCount }) => format.count(ruleCount),
    version: ({ version }) => version,
    changed: ({ changedAt }) => format.time(changedAt, now),
  }
  const certificates: Cells<CertificateRow> = {
    fingerprint: ({ fingerprint }) => <code className="breakable">{fingerprint}</code>,
    revoked: ({ revokedAt }) => format.time(revokedAt, now),
  }
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <IncidentNotices fits={({ module }) => module === access.module} />
      <Panel title={t('files')}>
        <Loaded query={fileQuery}>
          {(rows) => (
            <Table
              label="files"
              empty="noFiles"
              cells={files}
              rows={rows}
              keyOf={(one) => one.name}
            />
          )}
        </Loaded>
      </Panel>
      {fileQuery.data?.length === 0 ? null : <UnusedNames />}
      <Traffic search={fields['search'] ?? ''} />
      <LaggingProcesses />
      <Tokens />
      <Panel title={t('certificates')}>
        <Loaded query={useAnswer(access, 'certificates')}>
          {(rows) => (
            <Table
              label="certificates"
              empty="noCertificates"
              cells={certificates}
              rows={rows}
              keyOf={(one) => one.fingerprint}
            />
          )}
        </Loaded>
      </Panel>
    </>
  )
}

function UnusedNames(): ReactNode {
  const { t } = useMessages(pageMessages)
  const cells: Cells<UnusedRow> = {
    name: ({ name, mistake }) => (
      <span className="breakable" title={mistake}>
        <strong>{name}</strong> {mistake && <Label tone="bad">{t('suspect')}</Label>}
      </span>
    ),
    place: ({ place }) => <code className="breakable">{place}</code>,
    file: ({ file }) => <Breakable text={file} />,
    action: ({ file, name }) => (
      <ReasonDialog
        api={access}
        method="acceptUnused"
        request={{ name: file, only: name }}
        action={t('accept')}
        title={`${t('accept')} · ${file} · ${name}`}
      >
        <p>{t('acceptHint')}</p>
      </ReasonDialog>
    ),
  }
  return (
    <Panel title={t('unused')}>
      <Loaded query={useAnswer(access, 'unused')}>
        {(rows) => (
          <Table
            label="unused"
            empty="noUnused"
            cells={cells}
            rows={rows}
            keyOf={(one) => JSON.stringify([one.file, one.place, one.name])}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function Traffic({ search }: { readonly search: string }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { cursor: skip = 0, pager } = usePages<number>(search)
  const query = useAnswer(access, 'traffic', { search, limit: trafficLimit, skip }, true)
  const mark = (count: number, tone: 'bad' | 'waiting') =>
    count === 0 ? null : <Label tone={tone}>{format.count(count)}</Label>
  const cells: Cells<TrafficRow> = {
    caller: ({ caller }) => <strong className="breakable">{caller}</strong>,
    action: ({ action }) => <code>{action}</code>,
    resource: (row) => <Resource {...row} />,
    refused: ({ refused }) => mark(refused, 'bad'),
    wouldRefuse: ({ wouldRefuse }) => mark(wouldRefuse, 'waiting'),
    allowed: ({ allowed }) => format.count(allowed),
    lastSeen: ({ lastSeenAt }) => format.time(lastSeenAt, now),
  }
  const keyOf = (one: TrafficRow) =>
    JSON.stringify([one.caller, one.action, one.resource, one.member])
  const show = (text: string) => follow(linkTo('/access', { search: text }), { replace: true })
  return (
    <Panel
      title={t('traffic')}
      aside={<SearchField label={t('search')} value={search} onChange={show} />}
    >
      <Loaded query={query}>
        {({ rows, rowCount, since, overflowCount }) => (
          <>
            <p className="quiet">
              {overflowCount > 0 && `${t('overflow', { count: overflowCount })} `}
              {t('since', { time: format.time(since, now) })}
            </p>
            <Table label="traffic" empty="noTraffic" cells={cells} rows={rows} keyOf={keyOf} />
            {pager(skip + trafficLimit < rowCount ? skip + trafficLimit : undefined)}
          </>
        )}
      </Loaded>
    </Panel>
  )
}

/** A database has the name that rules use for it, followed by its location. */
function Resource({ action, resource, member }: TrafficRow): ReactNode {
  const isDatabase = action === 'register' && resource.startsWith('jdbc:')
  const isInQueue = ['send', 'consume', 'consumeGroup'].includes(action)
  const name = isDatabase ? shortNameOf(resource) : isInQueue ? fromQueueName(resource) : resource
  const detail = isDatabase && name !== resource ? resource.slice('jdbc:'.length) : member
  return (
    <span className="breakable">
      <UserText text={name} /> <span className="quiet">{detail}</span>
    </span>
  )
}

function LaggingProcesses(): ReactNode {
  const { t } = useMessages(pageMessages)
  const cells: Cells<InstanceRow> = {
    application: ({ application }) => <strong className="breakable">{application}</strong>,
    state: ({ state, problem }) => (
      <span className="breakable">
        <Label tone={state === 'pending' ? 'calm' : 'waiting'}>{t(`state.${state}`)}</Label>{' '}
        {problem && t.text(problem)}
      </span>
    ),
    address: ({ ip }) => ip,
    caller: ({ caller }) => <Breakable text={caller ?? 'anonymous'} />,
    version: ({ version }) => version,
  }
  return (
    <Panel title={t('lagging')}>
      <Loaded query={useAnswer(access, 'instances')}>
        {({ instances }) => (
          <Table
            label="lagging"
            empty="noLagging"
            cells={cells}
            rows={instances.filter(({ state }) => state !== 'current')}
            keyOf={(one) => `${one.application} ${one.id}`}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function Tokens(): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const cells: Cells<TokenRow> = {
    service: ({ service }) => <strong className="breakable">{service}</strong>,
    id: ({ id }) => <code>{id}</code>,
    processes: ({ instanceCount }) => format.count(instanceCount),
    created: ({ createdAt }) => format.time(createdAt, now),
    action: ({ id, service, revokedAt, instanceCount }) =>
      revokedAt === null ? (
        <ReasonDialog
          api={access}
          method="revokeToken"
          request={{ id }}
          action={t('revoke')}
          title={`${t('revoke')} · ${service} · ${id}`}
        >
          <p>{t('revokeHint', { count: instanceCount })}</p>
        </ReasonDialog>
      ) : (
        <span className="quiet">{`${t('revoked')} · ${format.time(revokedAt, now)}`}</span>
      ),
  }
  return (
    <Panel title={t('tokens')}>
      <Loaded query={useAnswer(access, 'tokens')}>
        {(rows) => (
          <Table
            label="tokens"
            empty="noTokens"
            cells={cells}
            rows={rows}
            keyOf={(one) => one.id}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function Table<Row>(props: {
  readonly label: Key
  readonly empty: Key
  readonly cells: Cells<Row>
  readonly rows: readonly Row[]
  readonly keyOf: (row: Row) => string
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { label, empty, cells, rows, keyOf } = props
  if (rows.length === 0) return <p className="quiet">{t(empty)}</p>
  const columns = Object.entries(cells).map(([key, render], index): Column<Row> => ({
    key,
    title: t(key as Key),
    render,
    ...(index === 0 && { place: 'lead' }),
    ...(numericColumns.has(key) && { align: 'end' }),
  }))
  return <RecordTable label={t(label)} columns={columns} rows={rows} rowKey={keyOf} />
}
