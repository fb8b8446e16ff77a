/** The page of the key-value store: problems, ranges, members, keys and locks. */
import {
  CodeSnippet,
  CopyButton,
  EmptyState,
  follow,
  Found,
  Label,
  linkTo,
  Loaded,
} from '@settee/console/internal/web'
import {
  PageHead,
  usePages,
  Panel,
  RecordTable,
  SearchField,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import { useAnswer, useMessages, UserText, useUser } from '@settee/console/internal/web'
import { useEffect, useRef, type ReactNode } from 'react'
import type { KeyRow, LockRow, StoreStatus } from '../src/api.ts'
import { kv } from './api.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

type Heading = keyof typeof pageMessages.en
type Cells<Row> = Partial<Record<Heading, (row: Row) => ReactNode>>

const commands = `export SETTEE_KV_URL=raft://a=127.0.0.1:7400
settee kv serve --kv.name a --data kv-a &
settee dev`

export function StorePage({ fields: { prefix = '', key } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={useAnswer(kv, 'status')}>
        {({ store, failure }) =>
          store !== null ? (
            <div className="stack">
              <Status {...store} />
              <Browser prefix={prefix} openKey={key} />
            </div>
          ) : failure !== null ? (
            <EmptyState isUnreadable title={t('failure')} hint={failure} />
          ) : (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code={commands} />
            </EmptyState>
          )
        }
      </Loaded>
    </>
  )
}

function Status({ ranges, members }: StoreStatus): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const rangeCells: Cells<(typeof ranges)[number]> = {
    start: (one) => (one.start === '' ? t('everyKey') : formatKey(one.start)),
    leader: (one) =>
      one.leader === null ? (
        <Label tone="bad">{t('noLeader')}</Label>
      ) : (
        <UserText text={one.leader} />
      ),
    keys: (one) => format.count(one.keyCount),
    size: (one) => format.bytes(one.sizeBytes),
  }
  const memberCells: Cells<(typeof members)[number]> = {
    name: (one) => one.name,
    state: (one) => (one.isReachable ? t(one.role) : <Label tone="bad">{t('unreachable')}</Label>),
    address: (one) => one.address,
    lag: (one) => one.lag ?? '–',
  }
  const problems = members.flatMap(({ name, problem }) => (problem ? [{ name, problem }] : []))
  return (
    <>
      {problems.map((one) => (
        <p key={one.name} className="notice" role="alert">
          {t('problem', one)}
        </p>
      ))}
      <Table title="ranges" rows={ranges} cells={rangeCells} />
      <Table title="members" rows={members} cells={memberCells} />
    </>
  )
}

const pageSize = 50

function Browser({ prefix, openKey }: { prefix: string; openKey?: string | undefined }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  // Without a login, whoever can open the console is an admin.
  const isAdmin = (useUser()?.role ?? 'admin') === 'admin'
  const search = (next: string) => follow(linkTo('/kv', { prefix: next }), { replace: true })
  const { cursor: skip = 0, pager } = usePages<number>(prefix)
  const keyCells: Cells<KeyRow> = {
    name: ({ key }) => (
      <a href={isAdmin ? linkTo('/kv', { prefix, key }) : undefined}>{formatKey(key)}</a>
    ),
    revision: (one) => one.revision,
    size: (one) => format.bytes(one.sizeBytes),
  }
  const lockCells: Cells<LockRow> = {
    name: (one) => formatKey(one.name),
    owner: (one) => <UserText text={one.owner} />,
    token: (one) => one.fencingToken,
  }
  return (
    <>
      <SearchField label={t('search')} value={prefix} onChange={search} />
      {isAdmin && openKey !== undefined && <Value key={openKey} name={openKey} />}
      <Loaded query={useAnswer(kv, 'list', { prefix, limit: pageSize, skip }, true)}>
        {({ keys, locks, hasMore }) => (
          <>
            <Table title="keys" rows={keys} cells={keyCells} />
            <Table title="locks" rows={locks} cells={lockCells} />
            {pager(hasMore ? skip + pageSize : undefined)}
          </>
        )}
      </Loaded>
    </>
  )
}

function Value({ name }: { name: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <Found query={useAnswer(kv, 'value', { key: name })}>
      {({ value, encoding }) => (
        <Panel title={t('value', { encoding })} aside={formatKey(name)}>
          <ValueText text={value} what={t('value', { encoding })} />
        </Panel>
      )}
    </Found>
  )
}

/** Takes the focus, because the key that was chosen may be far below it. */
function ValueText({ text, what }: { text: string; what: string }): ReactNode {
  const block = useRef<HTMLPreElement>(null)
  useEffect(() => block.current?.focus(), [])
  return (
    <div className="snippet kv-value" translate="no">
      <pre ref={block} tabIndex={0}>
        {text}
      </pre>
      <CopyButton what={what} text={text} />
    </div>
  )
}

function Table<Row>(props: { title: Heading; rows: readonly Row[]; cells: Cells<Row> }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { title, rows, cells } = props
  const columns = Object.entries(cells).map(([key, render], index): Column<Row> => ({
    key,
    title: t(key as Heading),
    render,
    ...(index === 0 && { place: 'lead' }),
  }))
  const rowKey = (row: Row) => String(rows.indexOf(row))
  return (
    <Panel title={t(title)} aside={rows.length === 0 ? t('none') : undefined}>
      {rows.length > 0 && <RecordTable {...{ label: t(title), columns, rows, rowKey }} />}
    </Panel>
  )
}

function formatKey(key: string): ReactNode {
  return <code style={{ whiteSpace: 'pre-wrap' }}>{key}</code>
}
