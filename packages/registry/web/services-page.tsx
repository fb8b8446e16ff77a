/** The list of services, with their numbers of endpoints and subscribers. */
import {
  Breakable,
  CodeSnippet,
  EmptyState,
  follow,
  IncidentNotices,
  Label,
  linkTo,
  Loaded,
  PageHead,
  RecordTable,
  SearchField,
  StillList,
  useAnswer,
  useServerNow,
  useMessages,
  type Column,
  type PageProps,
} from '@settee/console/web'
import type { ReactNode } from 'react'
import type { ServiceSummary } from '../src/api.ts'
import { registry } from './api.ts'
import { serviceSnippet } from './snippet.ts'
import { DrainedInstances } from './drain.tsx'
import { pageMessages } from './page-messages.ts'

export function ServicesPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <PageHead title={t('nav')} />
      <IncidentNotices fits={({ page }) => page === '/services'} />
      <Loaded query={useAnswer(registry, 'services')}>
        {(services) =>
          services.length === 0 ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code={serviceSnippet} />
            </EmptyState>
          ) : (
            <ServiceList services={services} text={fields['text'] ?? ''} />
          )
        }
      </Loaded>
      <DrainedInstances />
    </>
  )
}

function ServiceList(props: {
  readonly services: readonly ServiceSummary[]
  readonly text: string
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const { services, text } = props
  const columns = useServiceColumns()
  const filterText = text.trim().toLowerCase()
  const rows = services.filter((service) => keyOf(service).toLowerCase().includes(filterText))
  return (
    <>
      <div className="toolbar">
        <SearchField
          label={t('search')}
          value={text}
          onChange={(next) => follow(linkTo('/services', { text: next }), { replace: true })}
        />
      </div>
      {rows.length === 0 ? (
        <EmptyState title={t('noMatch', { text })} />
      ) : (
        <StillList key={filterText} rows={rows} rowKey={keyOf}>
          {(shownRows) => (
            <RecordTable label={t('nav')} columns={columns} rows={shownRows} rowKey={keyOf} />
          )}
        </StillList>
      )}
    </>
  )
}

export function keyOf({ dataId, group }: ServiceSummary): string {
  return `${dataId} ${group}`
}

export function useServiceColumns(): readonly Column<ServiceSummary>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'service',
      title: t('service'),
      place: 'lead',
      render: ({ dataId }) => (
        <a className="row-link" href={linkTo('/services/:dataId', { dataId })}>
          <Breakable text={dataId} />
        </a>
      ),
    },
    { key: 'group', title: t('group'), render: ({ group }) => group },
    {
      key: 'endpoints',
      title: t('endpoints'),
      align: 'end',
      render: ({ endpointCount, keptCount, drainedCount }) =>
        keptCount > 0 ? (
          <Label tone="waiting">{t('keptCount', { kept: keptCount, all: endpointCount })}</Label>
        ) : drainedCount > 0 ? (
          <Label tone="waiting">
            {t('drainedCount', { drained: drainedCount, all: endpointCount })}
          </Label>
        ) : endpointCount === 0 ? (
          <Label tone="waiting">0</Label>
        ) : (
          format.count(endpointCount)
        ),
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
