/** The page of one application: its instances, the panels of all sections, its start and changes. */
import { ApplicationLink, applicationLinkOf, ApplicationPanels } from '@settee/console/internal/web'
import {
  BackLink,
  ChangeTable,
  Facts,
  IncidentNotices,
  linkTo,
  Loaded,
} from '@settee/console/internal/web'
import {
  PageHead,
  Panel,
  useAnswer,
  useMessages,
  usePages,
  type PageProps,
} from '@settee/console/internal/web'
import { Suspense, type ReactNode } from 'react'
import type { ApplicationStatus } from '../src/application/api.ts'
import { applications } from './api.ts'
import { InstancesPanel, VersionsPanel } from './instances-panel.tsx'
import { pageMessages } from './page-messages.ts'
import { StartupPanel } from './startup-panel.tsx'
import { InstanceCounts, UnreadableNotices } from './status.tsx'

const changesPerPage = 10

export function ApplicationPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application = '', namespace, instance } = fields
  return (
    <div className="stack application">
      <BackLink to={linkTo('/applications')}>{t('nav')}</BackLink>
      <PageHead title={application} />
      <Loaded
        key={applicationLinkOf({ application, namespace })}
        query={useAnswer(applications, 'instances', { application, namespace })}
      >
        {(view) => (
          <>
            <Summary view={view} />
            <UnreadableNotices unreadable={view.unreadable} />
            <IncidentNotices fits={({ id }) => view.incidents.some((one) => one.id === id)} />
            {view.versions.length > 1 ? <VersionsPanel view={view} /> : null}
            <InstancesPanel view={view} />
            <ApplicationPanels application={application} namespace={view.namespace} />
            <StartupPanel view={view} chosenId={instance} />
            <ChangesPanel view={view} />
          </>
        )}
      </Loaded>
    </div>
  )
}

function Summary({ view }: { readonly view: ApplicationStatus }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application, otherNamespaces, versions, incidentCount } = view
  const links = otherNamespaces.map((namespace) => (
    <ApplicationLink key={namespace} application={application} namespace={namespace}>
      {namespace}
    </ApplicationLink>
  ))
  const isStatusKnown = view.instanceCount > 0 || view.unreadable.length === 0
  const hasStatus =
    view.instanceCount === 0 || view.readyCount + view.notReadyCount + view.drainedCount > 0
  const status = <InstanceCounts counts={view} incidentCount={incidentCount} />
  return (
    <>
      <Facts
        facts={[
          [t('namespace'), view.namespace],
          [t('version'), (versions.length === 1 && versions[0]!.version) || null],
          [t('status'), isStatusKnown && hasStatus ? status : null],
          [
            t('otherNamespaces'),
            links.length === 0 ? null : (
              <span key="links" className="chips">
                {links}
              </span>
            ),
          ],
        ]}
      />
      {links.length === 0 ? null : <p className="quiet">{t('sharedName')}</p>}
    </>
  )
}

function ChangesPanel({ view }: { readonly view: ApplicationStatus }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application, namespace } = view
  const { cursor: before, pager } = usePages<number>()
  const request = { application, namespace, limit: changesPerPage + 1, before }
  return (
    <Panel title={t('changes')} aside={<a href={linkTo('/changes')}>{t('allChanges')}</a>}>
      <Loaded query={useAnswer(applications, 'changes', request, true)}>
        {({ items, unreadable }) => (
          <Suspense>
            <UnreadableNotices unreadable={unreadable} />
            {items.length > 0 ? <ChangeTable changes={items.slice(0, changesPerPage)} /> : null}
            {pager(items.length > changesPerPage ? items[changesPerPage - 1]!.id : undefined)}
            {items.length + unreadable.length === 0 ? (
              <p className="quiet">{t('noChanges')}</p>
            ) : null}
          </Suspense>
        )}
      </Loaded>
    </Panel>
  )
}
