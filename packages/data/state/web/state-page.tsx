/** The page of the control plane's store: each application's usage, held locks, and sequences. */
import {
  Choice,
  EmptyState,
  follow,
  linkTo,
  Loaded,
  PageHead,
  Panel,
  ReasonDialog,
  RecordTable,
  SearchField,
  useAnswer,
  useMessages,
  usePages,
  UserText,
  useServerNow,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import type { ResponseOf } from '@settee/kit/internal/contract'
import type { ComponentProps, ReactNode } from 'react'
import type { stateApi } from '../src/api.ts'
import { state } from './api.ts'
import { stateMessages } from './messages.ts'

type Response<Name extends keyof typeof stateApi.methods> = ResponseOf<
  (typeof stateApi.methods)[Name]
>
type Usage = Response<'list'>['applications'][number]
type Lock = Response<'release'>
type Sequence = Response<'sequences'>['sequences'][number]

interface Filter {
  readonly application: string | undefined
  readonly text: string | undefined
}

export function StatePage({ fields: { application, text } }: PageProps): ReactNode {
  const { t, format } = useMessages(stateMessages)
  const choose = (next: Partial<Filter>) =>
    follow(linkTo('/state', { application, text, ...next }), { replace: true })
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={useAnswer(state, 'list')}>
        {({ applications, sizeBytes, maxBytes, maxApplicationBytes }) => {
          if (applications.length === 0)
            return <EmptyState title={t('emptyTitle')} hint={t('emptyHint')} />
          const names = new Set([
            '',
            application ?? '',
            ...applications.map((one) => one.application),
          ])
          const used = t('used', {
            size: format.bytes(sizeBytes),
            limit: format.bytes(maxBytes),
            share: format.bytes(maxApplicationBytes),
          })
          return (
            <>
              <div className="toolbar">
                <SearchField
                  label={t('search')}
                  value={text ?? ''}
                  onChange={(next) => choose({ text: next })}
                />
                <Choice
                  label={t('common.application')}
                  value={application ?? ''}
                  options={Array.from(names, (name) => [name, name || t('allApplications')])}
                  onChange={(next) => choose({ application: next })}
                />
              </div>
              <Panel title={t('usage')} aside={used}>
                <Usages
                  rows={applications.filter(
                    (one) => !application || one.application === application,
                  )}
                />
              </Panel>
              <Locks application={application} text={text} />
              <Sequences application={application} text={text} />
            </>
          )
        }}
      </Loaded>
    </>
  )
}

function useApplicationColumn(): Column<{ readonly application: string }> {
  const { t } = useMessages(stateMessages)
  return {
    key: 'application',
    title: t('common.application'),
    render: ({ application }) => <UserText text={application || t('noPrefix')} />,
  }
}

function Usages({ rows }: { readonly rows: readonly Usage[] }): ReactNode {
  const { t, format } = useMessages(stateMessages)
  const columns: readonly Column<Usage>[] = [
    { ...useApplicationColumn(), place: 'lead' },
    ...(['keyCount', 'lockCount', 'sequenceCount'] as const).map((key): Column<Usage> => ({
      key,
      title: t(key),
      align: 'end',
      render: (row) => format.count(row[key]),
    })),
    { key: 'size', title: t('size'), align: 'end', render: (row) => format.bytes(row.sizeBytes) },
  ]
  return (
    <RecordTable
      label={t('usage')}
      columns={columns}
      rows={rows}
      rowKey={(row) => row.application}
    />
  )
}

function Locks({ application, text }: Filter): ReactNode {
  const { t, format } = useMessages(stateMessages)
  const now = useServerNow()
  const pages = usePages<number>(JSON.stringify([application, text]))
  const columns: readonly Column<Lock>[] = [
    { key: 'name', title: t('name'), place: 'lead', render: (row) => <UserText text={row.name} /> },
    useApplicationColumn(),
    { key: 'owner', title: t('owner'), render: (row) => <UserText text={row.owner} /> },
    { key: 'since', title: t('since'), render: (row) => format.time(row.acquiredAt, now) },
    { key: 'ends', title: t('endsIn'), render: (row) => format.countdown(row.remainingMs) },
    { key: 'token', title: t('token'), align: 'end', render: (row) => row.fencingToken },
    {
      key: 'actions',
      title: t('actions'),
      isObvious: true,
      align: 'end',
      render: ({ name, owner, fencingToken }) => (
        <ReasonDialog
          api={state}
          method="release"
          request={{ fencingToken }}
          action={t('release')}
          title={t('releaseTitle', { name })}
        >
          <p>{t('releaseHint', { owner })}</p>
        </ReasonDialog>
      ),
    },
  ]
  return (
    <Panel title={t('lockCount')}>
      <Loaded query={useAnswer(state, 'locks', { application, text, skip: pages.cursor })}>
        {({ locks, total }) => (
          <Rows
            label={t('lockCount')}
            columns={columns}
            rows={locks}
            pages={pages}
            total={total}
            rowKey={(row) => row.fencingToken}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function Sequences({ application, text }: Filter): ReactNode {
  const { t } = useMessages(stateMessages)
  const pages = usePages<number>(JSON.stringify([application, text]))
  const columns: readonly Column<Sequence>[] = [
    { key: 'name', title: t('name'), place: 'lead', render: (row) => <UserText text={row.name} /> },
    useApplicationColumn(),
    { key: 'last', title: t('last'), align: 'end', render: (row) => row.last },
  ]
  return (
    <Panel title={t('sequenceCount')}>
      <Loaded query={useAnswer(state, 'sequences', { application, text, skip: pages.cursor })}>
        {({ sequences, total }) => (
          <Rows
            label={t('sequenceCount')}
            columns={columns}
            rows={sequences}
            pages={pages}
            total={total}
            rowKey={(row) => `${row.application}||${row.name}`}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function Rows<Row>(
  props: ComponentProps<typeof RecordTable<Row>> & {
    readonly total: number
    readonly pages: ReturnType<typeof usePages<number>>
  },
): ReactNode {
  const { t } = useMessages(stateMessages)
  const { total, pages, ...table } = props
  const end = (pages.cursor ?? 0) + table.rows.length
  return (
    <>
      {table.rows.length === 0 ? <p className="quiet">{t('none')}</p> : <RecordTable {...table} />}
      {pages.pager(end < total ? end : undefined, table.rows.length === 0)}
    </>
  )
}
