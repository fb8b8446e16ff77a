/** The page that lists the gateways, and shows the one in the field `id`, or else the first. */
import {
  CodeSnippet,
  EmptyState,
  Facts,
  Found,
  IncidentNotices,
  linkTo,
} from '@settee/console/internal/web'
import {
  Loaded,
  PageHead,
  Panel,
  suggestControlPlaneUrl,
  useAnswer,
  usePages,
  useMessages,
  useServerNow,
} from '@settee/console/internal/web'
import type { PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { GatewayRow, GatewayView } from '../src/api.ts'
import { nameOf } from '../src/status/rows.ts'
import { gateway } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { formatDay, renderState, renderTable, ReportTables } from './tables.tsx'
import './section.css'

export function GatewaysPage({ fields: { id } }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { cursor: skip = 0, pager } = usePages<number>()
  const query = useAnswer(gateway, 'list', { skip: skip || undefined })
  const findShownId = (gateways: readonly GatewayRow[]): string =>
    (gateways.find((one) => one.id === id) ?? gateways[0]!).id
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <Loaded query={query}>
        {({ gateways, omittedCount }) =>
          gateways.length === 0 && skip === 0 ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet
                code={`settee gateway run gateway.yaml --url ${suggestControlPlaneUrl()}`}
              />
            </EmptyState>
          ) : (
            <div className="stack gateway-page">
              <IncidentNotices fits={({ module }) => module === 'gateway'} />
              {gateways.length > 1 && (
                <GatewayList gateways={gateways} shownId={findShownId(gateways)} />
              )}
              {pager(omittedCount > 0 ? skip + gateways.length : undefined)}
              {gateways.length > 0 && <Selected id={findShownId(gateways)} />}
            </div>
          )
        }
      </Loaded>
    </>
  )
}

function GatewayList(props: {
  readonly gateways: readonly GatewayRow[]
  readonly shownId: string
}): ReactNode {
  const { gateways, shownId } = props
  const { t, format } = useMessages(pageMessages)
  return renderTable('nav', gateways, {
    gateway: (row) => (
      <>
        <a
          className="row-link"
          href={linkTo('/gateways', { id: row.id })}
          aria-current={row.id === shownId}
        >
          {nameOf(row)} <span className="quiet">{row.id}</span>
        </a>
        {row.id === shownId && <span className="quiet"> · {t('shown')}</span>}
      </>
    ),
    state: renderState,
    address: (row) => row.ip,
    linked: ({ report }) =>
      report &&
      `${report.sites.filter((one) => one.linkCount > 0).length} / ${report.sites.length}`,
    ok: ({ report }) => report && format.count(report.totals.ok),
    failed: ({ report }) => report && format.count(report.totals.failed),
    refused: ({ report }) => report && format.count(report.totals.refused),
  })
}

function Selected({ id }: { readonly id: string }): ReactNode {
  return (
    <Found query={useAnswer(gateway, 'show', { name: id })}>
      {({ gateways }) => <Gateway view={gateways[0]!} />}
    </Found>
  )
}

function Gateway({ view }: { readonly view: GatewayView }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { report } = view
  return (
    <>
      <Panel title={`${nameOf(view)} ${view.id}`} aside={renderState(view)}>
        {report && view.state !== 'serving' && <p className="quiet">{t('stale')}</p>}
        <Facts
          facts={[
            [t('ownSite'), report && report.site],
            [t('address'), view.ip],
            [t('listen'), report && (report.listen || t('onlyDials'))],
            [t('expires'), report && formatDay(report.certificate.expiresAt)],
            [t('appliedAt'), report && format.time(report.configuration.appliedAt, now)],
          ]}
        />
      </Panel>
      {report && <ReportTables report={report} />}
      <Omitted count={report?.omittedCount ?? 0} />
    </>
  )
}

function Omitted({ count }: { readonly count: number }): ReactNode {
  const { t } = useMessages(pageMessages)
  return count > 0 ? <p className="quiet">{t('omitted', { count })}</p> : null
}
