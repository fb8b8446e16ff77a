/** The page that lists all resources. */
import {
  ApplicationLink,
  Breakable,
  CodeSnippet,
  EmptyState,
  follow,
  linkTo,
  Loaded,
  namespaceOf,
  NamespaceSwitch,
  PageHead,
  RecordTable,
  SearchField,
  useAnswer,
  useMessages,
  UserText,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { recentSeconds, type Figures, type ResourceRow } from '../src/api.ts'
import { guard } from './api.ts'
import {
  filters,
  formatApplication,
  linkOf,
  TriggeredRule,
  type ResourceName,
} from './guard-card.tsx'
import { pageMessages } from './page-messages.ts'
import { UnmatchedNames } from './unmatched-names.tsx'

export function ResourcesPage({ fields }: PageProps): ReactNode {
  const { text = '' } = fields
  const { namespace, isInNamespace } = namespaceOf(fields)
  const { t } = useMessages(pageMessages)
  const columns = useColumns()
  const query = useAnswer(guard, 'resources')
  const filterText = text.trim().toLowerCase()
  const isWanted = (row: ResourceName): boolean =>
    isInNamespace(row) &&
    `${formatApplication(row)} ${row.resource}`.toLowerCase().includes(filterText)
  const only = (['refusing', 'open'] as const).find((one) => one === fields['only'])
  const rows = (query.data ?? []).filter((row) => isWanted(row) && (!only || filters[only](row)))
  const search = (next: string) =>
    follow(linkTo('/guard', { ...fields, text: next }), { replace: true })
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={query}>
        {(allRows) =>
          allRows.length === 0 ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code="await ctx.guard('stock.deduct', () => deduct(sku))" />
            </EmptyState>
          ) : (
            <>
              <div className="toolbar">
                <SearchField label={t('search')} value={text} onChange={search} />
                <NamespaceSwitch
                  page="/guard"
                  fields={fields}
                  namespaces={allRows.map((row) => row.namespace)}
                />
              </div>
              {only && (
                <p>
                  {t(`only.${only}`)}{' '}
                  <a href={linkTo('/guard', { ...fields, only: '' })}>{t('showAllResources')}</a>
                </p>
              )}
              {rows.length === 0 ? (
                <EmptyState
                  title={t('noMatch', { text: text || namespace || t(only ?? 'resources') })}
                />
              ) : (
                <div className="panel still-list">
                  <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={linkOf} />
                </div>
              )}
            </>
          )
        }
      </Loaded>
      <UnmatchedNames isWanted={isWanted} />
    </>
  )
}

export function meanMsOf({ sumMs, endedCount }: Figures): number | undefined {
  return endedCount === 0 ? undefined : sumMs / endedCount
}

export function useColumns(): readonly Column<ResourceRow>[] {
  const { t, format } = useMessages(pageMessages)
  const rateColumns = (['passedCount', 'refusedCount', 'errorCount'] as const).map(
    (key): Column<ResourceRow> => ({
      key,
      title: t(key),
      align: 'end',
      render: (row) => format.rate(row[key] / recentSeconds),
    }),
  )
  return [
    {
      key: 'resource',
      title: t('resource'),
      place: 'lead',
      render: (row) => (
        <a className="row-link" href={linkOf(row)}>
          <Breakable text={row.resource} />
        </a>
      ),
    },
    {
      key: 'application',
      title: t('application'),
      render: (row) => (
        <ApplicationLink application={row.application} namespace={row.namespace}>
          <UserText text={formatApplication(row)} />
        </ApplicationLink>
      ),
    },
    ...rateColumns,
    {
      key: 'latency',
      title: t('latency'),
      align: 'end',
      render: (row) =>
        row.endedCount === 0 ? null : t('unit.ms', { n: format.rate(meanMsOf(row)!) }),
    },
    {
      key: 'rule',
      title: t('triggeredRule'),
      place: 'wide',
      isObvious: true,
      render: (row) => row.rule && <TriggeredRule figures={row} />,
    },
  ]
}
