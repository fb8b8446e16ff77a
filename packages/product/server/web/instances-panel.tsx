/** The instances of an application, and its versions side by side. */
import {
  Label,
  Loaded,
  Panel,
  RecordTable,
  useMessages,
  useModuleMessage,
} from '@settee/console/internal/web'
import {
  useAnswer,
  usePages,
  useServerNow,
  type Column,
  type Tone,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import {
  instancePageSize,
  type ApplicationStatus,
  type InstanceView,
} from '../src/application/api.ts'
import { applications } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { InstanceCounts } from './status.tsx'

export function VersionsPanel({ view }: { readonly view: ApplicationStatus }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return (
    <Panel title={t('versions')}>
      <ul className="application-versions">
        {view.versions.map((one) => (
          <li key={one.version} className="stacked">
            <strong>{one.version || t('noVersion')}</strong>
            <meter value={one.instanceCount} max={view.instanceCount} aria-label={t('instances')} />
            <span className="quiet digits">
              {t('instanceCount', { count: one.instanceCount })}
              {one.since !== null &&
                ` · ${t('versionSince', { time: format.time(one.since, now) })}`}
            </span>
            <InstanceCounts counts={one} />
          </li>
        ))}
      </ul>
    </Panel>
  )
}

export function InstancesPanel({ view }: { readonly view: ApplicationStatus }): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application, namespace, instanceCount: count, unreadable } = view
  const { cursor: skip = 0, pager } = usePages<number>()
  const nextSkip = skip + instancePageSize
  if (count === 0 && unreadable.length > 0) return null
  return (
    <Panel title={t('instances')} aside={count}>
      {count === 0 ? (
        <p className="quiet">{t('noInstances')}</p>
      ) : skip === 0 ? (
        <InstanceTable instances={view.instances} />
      ) : (
        <LaterInstances request={{ application, namespace, skip }} />
      )}
      {pager(nextSkip < count ? nextSkip : undefined)}
    </Panel>
  )
}

function LaterInstances(props: {
  readonly request: {
    readonly application: string
    readonly namespace: string
    readonly skip: number
  }
}): ReactNode {
  const query = useAnswer(applications, 'instances', props.request)
  return <Loaded query={query}>{({ instances }) => <InstanceTable instances={instances} />}</Loaded>
}

function InstanceTable({ instances }: Pick<ApplicationStatus, 'instances'>): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <RecordTable label={t('instances')} columns={useColumns()} rows={instances} rowKey={idOf} />
  )
}

const idOf = ({ id }: InstanceView): string => id

function useColumns(): readonly Column<InstanceView>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  return [
    {
      key: 'address',
      title: t('common.address'),
      place: 'lead',
      render: ({ id, address, labels }) => (
        <span className="stacked" translate="no">
          <span>
            <code>{address}</code> {id === address ? null : <small className="quiet">{id}</small>}
          </span>
          <span className="chips">
            {Object.entries(labels).map(([name, value]) => (
              <code key={name}>{`${name}=${value}`}</code>
            ))}
          </span>
        </span>
      ),
    },
    { key: 'state', title: t('status'), place: 'wide', render: (one) => <State instance={one} /> },
    { key: 'version', title: t('version'), render: ({ version }) => version || null },
    { key: 'zone', title: t('zone'), render: ({ zone }) => zone || null },
    {
      key: 'uptime',
      title: t('uptime'),
      align: 'end',
      render: ({ startedAt }) => (startedAt === null ? null : format.countdown(now - startedAt)),
    },
  ]
}

const tones: Readonly<Record<InstanceView['state'], Tone>> = {
  ready: 'good',
  notReady: 'waiting',
  registered: 'calm',
  connected: 'calm',
  lost: 'bad',
}

function State({ instance }: { readonly instance: InstanceView }): ReactNode {
  const { t } = useMessages(pageMessages)
  const translateMessage = useModuleMessage()
  const { state, isDrained, noCallsReason, notReadyReasons, reportProblem } = instance
  return (
    <span className="stacked">
      <span className="chips">
        <Label tone={tones[state]} {...(tones[state] === 'calm' && { title: t('noReadiness') })}>
          {t(`state.${state}`)}
        </Label>
        {isDrained ? <Label tone="waiting">{t('drained')}</Label> : null}
        {noCallsReason && <Label tone="waiting">{t(noCallsReason)}</Label>}
      </span>
      {reportProblem === '' ? null : (
        <span className="error-text">{t('reportProblem', { problem: reportProblem })}</span>
      )}
      {notReadyReasons.map((reason) => (
        <span key={`${reason.module} ${reason.message}`}>{translateMessage(reason)}</span>
      ))}
    </span>
  )
}
