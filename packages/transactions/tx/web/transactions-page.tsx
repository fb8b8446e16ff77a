/** The list of live and archived transactions, with a state filter, a time range and a search. */
import {
  ArchivePager,
  archivePresets,
  CodeSnippet,
  EmptyState,
  FilterLinks,
  follow,
  linkTo,
  Loaded,
  PageHead,
  RecordTable,
  SearchField,
  sinceAndUntilOf,
  StillList,
  timeRangeFields,
  timeRangeOf,
  TimeRangePicker,
  useAnswer,
  useMessages,
  type PageProps,
  type TimeRange,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TransactionCounts, TransactionPage, TransactionState } from '../src/api.ts'
import { tx } from './api.ts'
import { withoutJdbc } from './explain.ts'
import { transactionSnippet } from './snippet.ts'
import { useTransactionColumns } from './transaction-columns.tsx'
import { pageMessages } from './page-messages.ts'

/** The count of each state, in the order in which the list offers them. */
const countNames: Readonly<Record<TransactionState, keyof TransactionCounts>> = {
  active: 'activeCount',
  retrying: 'retryingCount',
  failed: 'failedCount',
  committed: 'committedTotal',
  rolledBack: 'rolledBackTotal',
}
const states = Object.keys(countNames) as readonly TransactionState[]

/** The fields of the address, which also has those of the time range. */
interface Filter {
  readonly state: TransactionState | undefined
  /** Part of an xid, a key, a name or an application. */
  readonly text: string | undefined
  readonly name: string | undefined
  readonly application: string | undefined
  readonly key: string | undefined
  readonly failingAt: string | undefined
  /** The cursor of an older page. */
  readonly before: string | undefined
}

export function TransactionsPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { text, name, application, key, failingAt, before } = fields
  const state = states.find((candidate) => candidate === fields['state'])
  const range = timeRangeOf(fields)
  const request = { state, text, name, application, key, failingAt, before }
  const filter = { ...request, ...timeRangeFields(range) }
  const query = useAnswer(tx, 'transactions', { ...request, ...sinceAndUntilOf(range) }, true)
  const pageLink = (cursor?: string) => linkTo('/transactions', { ...filter, before: cursor })
  return (
    <>
      <PageHead title={t('nav')} hint={t('list.countHint')} />
      <Toolbar filter={filter} range={range} />
      <Loaded query={query}>
        {(page) => (
          <>
            {page.items.length === 0 ? (
              <NoTransactions filter={filter} page={page} />
            ) : (
              // A new filter gets a new list, so that rows that were frozen under the pointer are
              // discarded.
              <TransactionList
                key={query.isPlaceholderData ? 'earlier' : linkTo('', filter)}
                page={page}
              />
            )}
            <ArchivePager
              archive={page.archive}
              first={before !== undefined && { to: pageLink(undefined), name: t('list.newest') }}
              next={page.next !== null && { to: pageLink(page.next), name: t('list.older') }}
            />
          </>
        )}
      </Loaded>
    </>
  )
}

function Toolbar(props: { readonly filter: Filter; readonly range: TimeRange }): ReactNode {
  const { filter, range } = props
  const { t } = useMessages(pageMessages)
  const counts = useAnswer(tx, 'overview').data?.counts
  // The counts cover all transactions, so they would not match a narrower list.
  const isNarrowed = Object.values({ ...filter, state: undefined, before: undefined }).some(Boolean)
  const links = [undefined, ...states].map((state) => ({
    to: linkTo('/transactions', { ...filter, state, before: undefined }),
    name: state === undefined ? t('list.all') : t(`state.${state}`),
    isCurrent: state === filter.state,
    count: state === undefined || isNarrowed ? undefined : counts?.[countNames[state]],
    isProblem: state === 'failed',
  }))
  return (
    <div className="toolbar">
      <FilterLinks label={t('list.state')} links={links} />
      <SearchField
        label={t('list.search')}
        value={filter.text ?? ''}
        onChange={(text) =>
          follow(linkTo('/transactions', { ...filter, text, before: undefined }), { replace: true })
        }
      />
      <TimeRangePicker
        page="/transactions"
        fields={{ ...filter, before: undefined }}
        range={range}
        presets={archivePresets}
      />
      {(['name', 'application', 'key', 'failingAt'] as const).map((field) =>
        filter[field] === undefined ? null : (
          <a
            key={field}
            href={linkTo('/transactions', { ...filter, [field]: undefined, before: undefined })}
          >
            {t(`list.remove.${field}`, { value: withoutJdbc(filter[field]) })}
          </a>
        ),
      )}
    </div>
  )
}

function TransactionList({ page }: { readonly page: TransactionPage }): ReactNode {
  const { t } = useMessages(pageMessages)
  const columns = useTransactionColumns()
  return (
    <StillList rows={page.items} rowKey={({ xid }) => xid}>
      {(rows) => (
        <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={({ xid }) => xid} />
      )}
    </StillList>
  )
}

function NoTransactions(props: {
  readonly filter: Filter
  readonly page: TransactionPage
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { filter, page } = props
  if (page.next !== null) return <p className="quiet">{t('archive.searchOn')}</p>
  if (Object.values(filter).every((value) => value === undefined)) {
    return (
      <EmptyState title={t('list.emptyTitle')} hint={t('list.emptyHint')}>
        <CodeSnippet code={transactionSnippet} />
      </EmptyState>
    )
  }
  return (
    <EmptyState title={t('list.noMatch')}>
      <a href={linkTo('/transactions')}>{t('list.clearFilter')}</a>
    </EmptyState>
  )
}
