/** The list of applications. */
import {
  applicationLinkOf,
  Breakable,
  CodeSnippet,
  EmptyState,
  follow,
  namespaceOf,
  NamespaceSwitch,
} from '@settee/console/internal/web'
import {
  linkTo,
  Loaded,
  PageHead,
  RecordTable,
  SearchField,
  StillList,
} from '@settee/console/internal/web'
import { useAnswer, useMessages, type Column, type PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { ApplicationRow } from '../src/application/api.ts'
import { applications } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { InstanceCounts, UnreadableNotices } from './status.tsx'
import { applicationSnippet } from './snippet.ts'

export function ListPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={useAnswer(applications, 'list')}>
        {({ items, unreadable }) => (
          <>
            <UnreadableNotices unreadable={unreadable} />
            {items.length > 0 ? <List all={items} fields={fields} /> : null}
            {items.length + unreadable.length === 0 ? (
              <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
                <CodeSnippet code={applicationSnippet} />
              </EmptyState>
            ) : null}
          </>
        )}
      </Loaded>
    </>
  )
}

function List(props: PageProps & { readonly all: readonly ApplicationRow[] }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { all, fields } = props
  const { text = '' } = fields
  const chosen = namespaceOf(fields)
  const columns = useColumns()
  const filterText = text.trim().toLowerCase()
  const rows = all
    .filter(chosen.isInNamespace)
    .filter(({ application, namespace }) =>
      `${application} ${namespace}`.toLowerCase().includes(filterText),
    )
  return (
    <>
      <div className="toolbar">
        <SearchField
          label={t('search')}
          value={text}
          onChange={(next) =>
            follow(linkTo('/applications', { ...fields, text: next }), { replace: true })
          }
        />
        <NamespaceSwitch
          page="/applications"
          fields={fields}
          namespaces={all.map((row) => row.namespace)}
        />
      </div>
      {rows.length === 0 ? (
        <EmptyState title={t('noMatch', { text: text || chosen.namespace })} />
      ) : (
        <StillList key={`${chosen.namespace} ${filterText}`} rows={rows} rowKey={applicationLinkOf}>
          {(shown) => (
            <RecordTable
              label={t('nav')}
              columns={columns}
              rows={shown}
              rowKey={applicationLinkOf}
            />
          )}
        </StillList>
      )}
    </>
  )
}

function useColumns(): readonly Column<ApplicationRow>[] {
  const { t, format } = useMessages(pageMessages)
  const trafficColumn = (
    key: 'calls' | 'failed' | 'p99',
    render: (traffic: NonNullable<ApplicationRow['traffic']>) => ReactNode,
  ): Column<ApplicationRow> => ({
    key,
    title: t(key),
    align: 'end',
    render: ({ traffic }) => traffic && render(traffic),
  })
  return [
    {
      key: 'application',
      title: t('common.application'),
      place: 'lead',
      render: (row) => (
        <a className="row-link" href={applicationLinkOf(row)}>
          <Breakable text={row.application} />
        </a>
      ),
    },
    { key: 'namespace', title: t('namespace'), render: ({ namespace }) => namespace },
    { key: 'instances', title: t('instances'), render: (row) => row.instanceCount || null },
    {
      key: 'status',
      title: t('status'),
      place: 'wide',
      render: (row) => <InstanceCounts counts={row} incidentCount={row.incidentCount} />,
    },
    {
      key: 'versions',
      title: t('versions'),
      place: 'wide',
      render: ({ versions }) => {
        const names = versions.flatMap(({ version }) => version || [])
        return names.length === 0 ? null : <Breakable text={names.join(', ')} />
      },
    },
    trafficColumn('calls', ({ callCount, windowMs }) =>
      t('perMinute', { rate: format.rate((60_000 * callCount) / Math.max(windowMs, 1)) }),
    ),
    trafficColumn('failed', ({ callCount, errorCount }) =>
      errorCount === 0 ? null : `${Number(((100 * errorCount) / callCount).toPrecision(2))} %`,
    ),
    trafficColumn('p99', ({ p99Ms }) => t('unit.ms', { n: format.rate(p99Ms) })),
  ]
}
