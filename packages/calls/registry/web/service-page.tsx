/**
 * The page of one service: its endpoints, its subscribers, and which of them have the current list.
 */
import type { Incident } from '@settee/boot/internal/api'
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
  RecordTable,
  SearchField,
  useAnswer,
  usePages,
  useServerNow,
  useTitle,
  useMessages,
  type Column,
  type PageProps,
} from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import { labelOf, type Endpoint, type ServiceDetail, type Subscriber } from '../src/api.ts'
import { registry } from './api.ts'
import { Attributes } from './attributes.tsx'
import { DrainButton, useActionColumn } from './drain.tsx'
import { ResetWeightButton, WeightButton } from './overrides.tsx'
import { pageMessages } from './page-messages.ts'
import { ReleaseButton } from './release-button.tsx'
import { keyOf, ServiceLink, type Service } from './service-name.tsx'
import { ServiceTraffic } from './service-traffic.tsx'
import { rowLimit } from './services-page.tsx'
import { StaticInstances } from './static-instances.tsx'

export function ServicePage({ fields }: PageProps): ReactNode {
  const { dataId = '', namespace = 'default', group = 'DEFAULT_GROUP' } = fields
  const name = { dataId, namespace, group }
  return <ServiceView key={keyOf(name)} name={name} />
}

function ServiceView({ name }: { readonly name: Service }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { dataId } = name
  const [text, setText] = useState('')
  const query = useAnswer(
    registry,
    'service',
    { ...name, text, limit: rowLimit + 1, skip: 0 },
    true,
  )
  useTitle(labelOf(dataId, name))
  const isGone = query.error instanceof ApiError && query.error.status === 404
  return (
    <>
      <BackLink to={linkTo('/services')}>{t('nav')}</BackLink>
      {isGone ? (
        <EmptyState title={t('gone', { dataId: labelOf(dataId, name) })} hint={t('goneHint')} />
      ) : (
        <>
          <h1>
            <Breakable text={dataId} />
          </h1>
          <Loaded query={query}>
            {(service) => (
              <>
                <IncidentNotices fits={(incident) => isShownOnPage(incident, name)} />
                {service.keptCount > 0 ? <ReleaseButton name={name} /> : null}
                <ServiceFacts service={service} />
                <ServiceTraffic dataId={dataId} />
                {text !== '' || Math.max(service.endpointCount, service.subscriberCount) > 20 ? (
                  <SearchField label={t('searchRows')} value={text} onChange={setText} />
                ) : null}
                <Endpoints service={service} text={text} />
                <Subscribers service={service} text={text} />
              </>
            )}
          </Loaded>
        </>
      )}
      <StaticInstances service={name} />
    </>
  )
}

/** The panel of endpoints explains a missing provider itself. */
function isShownOnPage({ module, kind, values }: Incident, name: Service): boolean {
  const isOwn = values['dataId'] === labelOf(name.dataId, name) && kind !== 'noProvider'
  return module === registry.module && (isOwn || kind === 'paused')
}

function ServiceFacts({ service }: { readonly service: ServiceDetail }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { dataId, namespace, group, namesakes } = service
  const now = useServerNow()
  const links = namesakes
    .map((scope) => ({ dataId, ...scope }))
    .map((one) => <ServiceLink key={keyOf(one)} service={one} />)
  const elsewhere = links.length === 0 ? null : <div className="stacked">{links}</div>
  return (
    <Facts
      facts={[
        [t('attribute.namespace'), namespace],
        [t('group'), group],
        [t('changed'), format.time(service.changedAt, now)],
        [t('namesakes'), elsewhere],
      ]}
    />
  )
}

/** Equal rows occur, for example while a client reconnects, so a key counts them. */
function withKeys<Row extends { readonly address: string }>(rows: readonly Row[]) {
  const counts = new Map<string, number>()
  return rows.map((row) => {
    counts.set(row.address, (counts.get(row.address) ?? 0) + 1)
    return { ...row, key: `${row.address} ${counts.get(row.address)}` }
  })
}

interface ListProps {
  readonly service: ServiceDetail
  /** The filter. */
  readonly text: string
}

function Rows<Row extends { readonly address: string }>(
  props: ListProps & {
    readonly title: string
    readonly columns: readonly Column<Row>[]
    readonly rowsOf: (service: ServiceDetail) => readonly Row[]
  },
): ReactNode {
  const { title, columns, service, text } = props
  const { dataId, namespace, group } = service
  const { cursor: skip = 0, pager } = usePages<number>(text)
  const request = { dataId, namespace, group, text, limit: rowLimit + 1, skip }
  const rows = props.rowsOf(useAnswer(registry, 'service', request, true).data ?? service)
  return (
    <>
      <RecordTable
        label={title}
        columns={columns}
        rows={withKeys(rows.slice(0, rowLimit))}
        rowKey={({ key }) => key}
      />
      {pager(rows.length > rowLimit ? skip + rowLimit : undefined)}
    </>
  )
}

function EndpointActions({ application, address, ...endpoint }: Endpoint): ReactNode {
  const { weightOverride, attributes, isDrained } = endpoint
  const weight = String(weightOverride ?? attributes['weight'] ?? attributes['_WEIGHT'] ?? 100)
  const name = { application, address }
  return (
    <>
      {typeof weightOverride === 'number' ? <ResetWeightButton {...name} /> : null}
      <WeightButton {...name} weight={weight} />
      <DrainButton {...name} isDrained={isDrained} />
    </>
  )
}

function Endpoints({ service, text }: ListProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { endpointCount, subscriberCount } = service
  const isUsed = subscriberCount > 0
  const now = useServerNow()
  const columns: readonly Column<Endpoint>[] = [
    {
      key: 'address',
      title: t('common.address'),
      place: 'lead',
      render: ({ address, attributes, isKept, isDrained, isBlocked, weightOverride }) => (
        <div className="stacked">
          <code>{address}</code>
          {isKept ? <Label tone="waiting">{t('kept')}</Label> : null}
          {isDrained ? <Label tone="waiting">{t('drained')}</Label> : null}
          {isBlocked ? <Label tone="waiting">{t('blocked')}</Label> : null}
          {typeof weightOverride === 'number' ? (
            <Label tone="waiting">{t('weightSet', { weight: weightOverride })}</Label>
          ) : null}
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
      key: 'protocol',
      title: t('registeredBy'),
      render: ({ protocol }) => (protocol === 'static' ? t('static') : protocol),
    },
    {
      key: 'registered',
      title: t('registered'),
      align: 'end',
      render: ({ registeredAt }) => format.time(registeredAt, now),
    },
    useActionColumn((one) => <EndpointActions {...one} />),
  ]
  const title = t('endpoints')
  return (
    <Panel title={title} aside={format.count(endpointCount)}>
      {endpointCount === 0 ? (
        <div className="stacked">
          <Label tone="waiting">{t('noEndpoints')}</Label>
          {isUsed ? <p>{t('startProvider')}</p> : null}
        </div>
      ) : (
        <Rows
          title={title}
          columns={columns}
          service={service}
          text={text}
          rowsOf={({ endpoints }) => endpoints}
        />
      )}
    </Panel>
  )
}

function Subscribers({ service, text }: ListProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { subscriberCount, version } = service
  const { silentNodes = [] } = service as Partial<ServiceDetail>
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
      render: ({ address, node }) => (
        <div className="stacked">
          <code>{address}</code>
          {node ? <span className="quiet">{t('atNode', { node })}</span> : null}
        </div>
      ),
    },
    { key: 'zone', title: t('zone'), render: ({ zone }) => zone || null },
    { key: 'protocol', title: t('attribute.p'), render: ({ protocol }) => protocol },
    {
      key: 'delay',
      title: t('pushDelay'),
      align: 'end',
      render: ({ pushDelayMs }) =>
        typeof pushDelayMs === 'number' ? t('unit.ms', { n: format.rate(pushDelayMs) }) : null,
    },
    {
      key: 'pushed',
      title: t('pushed'),
      align: 'end',
      render: ({ isBlocked, pushedVersion, isUpToDate }) =>
        (isUpToDate ?? pushedVersion >= version) && !isBlocked ? (
          t('upToDate')
        ) : (
          <Label tone="waiting">{t(isBlocked ? 'blocked' : 'behind')}</Label>
        ),
    },
  ]
  const title = t('subscribers')
  return (
    <Panel title={title} aside={format.count(subscriberCount)}>
      {silentNodes.length === 0 ? null : (
        <p className="toned-notice" data-tone="waiting">
          {t('silentNodes', { nodes: silentNodes.join(', ') })}
        </p>
      )}
      {subscriberCount === 0 ? (
        <p className="quiet">{t('noSubscribers')}</p>
      ) : (
        <Rows
          title={title}
          columns={columns}
          service={service}
          text={text}
          rowsOf={({ subscribers }) => subscribers}
        />
      )}
    </Panel>
  )
}
