/**
 * The page of one service: its endpoints, its subscribers, and which of them have the current list.
 */
import {
  ApplicationLink,
  ApiError,
  BackLink,
  Breakable,
  EmptyState,
  Facts,
  Label,
  linkTo,
  Loaded,
  IncidentNotices,
  Panel,
  ReasonDialog,
  RecordTable,
  useAnswer,
  useServerNow,
  useTitle,
  useMessages,
  type Column,
  type PageProps,
} from '@settee/console/web'
import type { ReactNode } from 'react'
import type { Endpoint, ServiceDetail, Subscriber } from '../src/api.ts'
import { registry } from './api.ts'
import { Attributes } from './attributes.tsx'
import { DrainButton } from './drain.tsx'
import { pageMessages } from './page-messages.ts'
import { ServiceTraffic } from './service-traffic.tsx'

export function ServicePage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { dataId = '' } = fields
  const query = useAnswer(registry, 'service', { dataId })
  useTitle(dataId)
  const isGone = query.error instanceof ApiError && query.error.status === 404
  return (
    <>
      <BackLink to={linkTo('/services')}>{t('nav')}</BackLink>
      {isGone ? (
        <EmptyState title={t('gone', { dataId })} hint={t('goneHint')} />
      ) : (
        <>
          <h1>
            <Breakable text={dataId} />
          </h1>
          <Loaded query={query}>
            {(service) => (
              <>
                {service.keptCount > 0 ? <Protection dataId={dataId} /> : null}
                <IncidentNotices fits={({ id }) => id === `registry:drained:${dataId}`} />
                <ServiceFacts service={service} />
                <ServiceTraffic dataId={dataId} />
                <Endpoints service={service} />
                <Subscribers service={service} />
              </>
            )}
          </Loaded>
        </>
      )}
    </>
  )
}

function Protection({ dataId }: { readonly dataId: string }): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <>
      <IncidentNotices fits={({ id }) => id === `registry:protected:${dataId}`} />
      <div className="toolbar">
        <ReasonDialog
          api={registry}
          method="release"
          request={{ dataId }}
          action={t('release')}
          title={t('releaseTitle')}
        >
          <p>{t('releaseHint')}</p>
        </ReasonDialog>
      </div>
    </>
  )
}

function ServiceFacts({ service }: { readonly service: ServiceDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return (
    <Facts
      facts={[
        [t('group'), service.group],
        [t('changed'), format.time(service.changedAt, now)],
      ]}
    />
  )
}

function Endpoints({ service }: { readonly service: ServiceDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { endpoints, subscriberCount } = service
  const isUsed = subscriberCount > 0
  const now = useServerNow()
  const columns: readonly Column<Endpoint>[] = [
    {
      key: 'address',
      title: t('common.address'),
      place: 'lead',
      render: ({ address, attributes, isKept, isDrained }) => (
        <div className="stacked">
          <code>{address}</code>
          {isKept ? <Label tone="waiting">{t('kept')}</Label> : null}
          {isDrained ? <Label tone="waiting">{t('drained')}</Label> : null}
          <Attributes attributes={attributes} />
        </div>
      ),
    },
    {
      key: 'application',
      title: t('common.application'),
      render: ({ application, attributes }) => (
        <ApplicationLink application={application} namespace={attributes['namespace']} />
      ),
    },
    { key: 'zone', title: t('zone'), render: ({ zone }) => zone || null },
    {
      key: 'registered',
      title: t('registered'),
      align: 'end',
      render: ({ registeredAt }) => format.time(registeredAt, now),
    },
    {
      key: 'action',
      title: t('action'),
      place: 'wide',
      align: 'end',
      render: (one) => <DrainButton {...one} />,
    },
  ]
  const title = t('endpoints')
  return (
    <Panel title={title} aside={format.count(endpoints.length)}>
      {endpoints.length === 0 ? (
        <div className="stacked">
          <Label tone="waiting">{t('noEndpoints')}</Label>
          {isUsed ? <p>{t('startProvider')}</p> : null}
        </div>
      ) : (
        <RecordTable
          label={title}
          columns={columns}
          rows={endpoints}
          rowKey={({ address }) => address}
        />
      )}
    </Panel>
  )
}

function Subscribers({ service }: { readonly service: ServiceDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { subscribers, version } = service
  const columns: readonly Column<Subscriber>[] = [
    {
      key: 'application',
      title: t('common.application'),
      place: 'lead',
      render: ({ application }) => <ApplicationLink application={application} />,
    },
    {
      key: 'address',
      title: t('common.address'),
      render: ({ address }) => <code>{address}</code>,
    },
    { key: 'zone', title: t('zone'), render: ({ zone }) => zone || null },
    {
      key: 'pushed',
      title: t('pushed'),
      align: 'end',
      render: ({ pushedVersion }) =>
        pushedVersion >= version ? t('upToDate') : <Label tone="waiting">{t('behind')}</Label>,
    },
  ]
  const title = t('subscribers')
  return (
    <Panel title={title} aside={format.count(subscribers.length)}>
      {subscribers.length === 0 ? (
        <p className="quiet">{t('noSubscribers')}</p>
      ) : (
        <RecordTable
          label={title}
          columns={columns}
          rows={subscribers}
          rowKey={({ address }) => address}
        />
      )}
    </Panel>
  )
}
