/** The contracts that an application serves and calls, and its providers, for its page. */
import {
  IncidentNotices,
  Label,
  Loaded,
  Panel,
  RecordTable,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Provider, ServiceSummary } from '../src/api.ts'
import { registry } from './api.ts'
import { DrainButton } from './drain.tsx'
import { pageMessages } from './page-messages.ts'
import { keyOf } from './service-name.tsx'
import { useServiceColumns } from './services-page.tsx'
import './section.css'

export function ApplicationPanel({ fields: { application = '' } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <Panel title={t('contracts')}>
      <Loaded query={useAnswer(registry, 'applications', { application })}>
        {([view]) =>
          view === undefined ? (
            <p className="quiet">{t('noContracts')}</p>
          ) : (
            <div className="stack">
              <IncidentNotices
                fits={({ module, kind }) => module === registry.module && kind === 'paused'}
              />
              <Services title={t('served')} services={view.served} />
              <Services title={t('called')} services={view.called} />
              <Providers application={application} providers={view.providers} />
            </div>
          )
        }
      </Loaded>
    </Panel>
  )
}

function Services(props: {
  readonly title: string
  readonly services: readonly ServiceSummary[]
}): ReactNode {
  const { title, services } = props
  const columns = useServiceColumns()
    .filter(({ key }) => key !== 'changed')
    .map((column) => (column.key === 'service' ? { ...column, title } : column))
  if (services.length === 0) return null
  return (
    <div className="registry-table">
      <h3 className="narrow-heading">{title}</h3>
      <RecordTable label={title} columns={columns} rows={services} rowKey={keyOf} />
    </div>
  )
}

function statusOf({
  isDrained,
  isBlocked,
  isKept,
  weight,
}: Provider): 'drained' | 'blocked' | 'kept' | 'weightless' | 'listed' {
  if (isDrained || isBlocked) return isDrained ? 'drained' : 'blocked'
  if (isKept) return 'kept'
  return weight === 0 ? 'weightless' : 'listed'
}

function Providers(props: {
  readonly application: string
  readonly providers: readonly Provider[]
}): ReactNode {
  const { t } = useMessages(pageMessages)
  if (props.providers.length === 0) return null
  const columns: readonly Column<Provider>[] = [
    {
      key: 'address',
      title: t('providers'),
      place: 'lead',
      render: ({ address, version }) => (
        <>
          <code>{address}</code> <span className="quiet">{version}</span>
        </>
      ),
    },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      align: 'end',
      render: (provider) => {
        const status = statusOf(provider)
        return <Label tone={status === 'listed' ? 'good' : 'waiting'}>{t(status)}</Label>
      },
    },
    {
      key: 'action',
      title: t('action'),
      place: 'wide',
      align: 'end',
      render: ({ address, isDrained }) => (
        <DrainButton application={props.application} address={address} isDrained={isDrained} />
      ),
    },
  ]
  return (
    <div className="registry-table">
      <h3 className="narrow-heading">{t('providers')}</h3>
      <RecordTable
        label={t('providers')}
        columns={columns}
        rows={props.providers}
        rowKey={({ address }) => address}
      />
    </div>
  )
}
