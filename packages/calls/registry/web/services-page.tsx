/** The list of services, with their numbers of endpoints and subscribers. */
import {
  CodeSnippet,
  EmptyState,
  follow,
  IncidentNotices,
  Label,
  linkTo,
  Loaded,
  namespaceOf,
  NamespaceSwitch,
  PageHead,
  RecordTable,
  SearchField,
  StillList,
  useAnswer,
  useMessages,
  usePages,
  useServerNow,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { ServiceSummary } from '../src/api.ts'
import { registry } from './api.ts'
import { serviceSnippet } from './snippet.ts'
import { DrainedInstances } from './drain.tsx'
import { BlockButton, Blocks, PauseButton, Weights } from './overrides.tsx'
import { pageMessages } from './page-messages.ts'
import { keyOf, ServiceLink } from './service-name.tsx'
import { AddInstanceButton, StaticInstances } from './static-instances.tsx'

/** The number of rows on a page. A page requests one more, to learn whether another follows. */
export const rowLimit = 200

export function ServicesPage({ fields }: PageProps): ReactNode {
  const { text = '' } = fields
  const { namespace } = namespaceOf(fields)
  const { t } = useMessages(pageMessages)
  const columns = useServiceColumns()
  const withoutProvider = fields['withoutProvider'] === 'yes' || undefined
  const listKey = JSON.stringify([namespace, text, withoutProvider])
  const { cursor: skip = 0, pager } = usePages<number>(listKey)
  const request = { text, namespace, withoutProvider, limit: rowLimit + 1, skip }
  const query = useAnswer(registry, 'services', request, true)
  return (
    <>
      <PageHead title={t('nav')} />
      <IncidentNotices fits={({ page }) => page === '/services'} />
      <Toolbar fields={fields} />
      {withoutProvider && (
        <p>
          {t('onlyWithoutProvider')} <a href={linkTo('/services')}>{t('showAll')}</a>
        </p>
      )}
      <Loaded query={query}>
        {(services) =>
          services.length + skip > 0 ? (
            <StillList
              key={`${listKey} ${skip} ${query.isPlaceholderData}`}
              rows={services.slice(0, rowLimit)}
              rowKey={keyOf}
            >
              {(rows) => (
                <>
                  <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={keyOf} />
                  {pager(services.length > rowLimit ? skip + rowLimit : undefined)}
                </>
              )}
            </StillList>
          ) : withoutProvider ? null : text === '' && namespace === '' ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code={serviceSnippet} />
            </EmptyState>
          ) : (
            <EmptyState title={t('noMatch', { text: text || namespace })} />
          )
        }
      </Loaded>
      <DrainedInstances />
      <Weights />
      <Blocks />
      <StaticInstances namespace={namespace} />
    </>
  )
}

function Toolbar({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { namespaces = [] } = useAnswer(registry, 'totals').data ?? {}
  const search = (text: string): void =>
    follow(linkTo('/services', { ...fields, text }), { replace: true })
  return (
    <div className="toolbar">
      <div className="registry-actions">
        <SearchField label={t('search')} value={fields['text'] ?? ''} onChange={search} />
        <NamespaceSwitch page="/services" fields={fields} namespaces={namespaces} />
      </div>
      <div className="registry-actions">
        <AddInstanceButton namespace={namespaceOf(fields).namespace} />
        <BlockButton />
        <PauseButton />
      </div>
    </div>
  )
}

export function useServiceColumns(): readonly Column<ServiceSummary>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'service',
      title: t('service'),
      place: 'lead',
      render: (service) => <ServiceLink service={service} isRow />,
    },
    {
      key: 'endpoints',
      title: t('endpoints'),
      align: 'end',
      render: (service) => <EndpointCount {...service} />,
    },
    {
      key: 'subscribers',
      title: t('subscribers'),
      align: 'end',
      render: ({ subscriberCount }) => format.count(subscriberCount),
    },
    {
      key: 'changed',
      title: t('changed'),
      align: 'end',
      render: ({ changedAt }) => format.time(changedAt, now),
    },
  ]
}

function EndpointCount(service: ServiceSummary): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const {
    endpointCount: all,
    keptCount: kept,
    drainedCount: drained,
    blockedCount: blocked,
  } = service
  const remarks = [
    kept > 0 && t('keptCount', { kept, all }),
    drained > 0 && t('drainedCount', { drained, all }),
    blocked > 0 && t('blockedCount', { blocked, all }),
    all === 0 && '0',
  ].filter((remark) => remark !== false)
  return remarks.length === 0 ? (
    format.count(all)
  ) : (
    <Label tone="waiting">{remarks.join(' · ')}</Label>
  )
}
