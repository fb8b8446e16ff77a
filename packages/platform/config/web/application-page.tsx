/** The page of one application: its rollout, settings, instances and history. */
import {
  ApplicationLink,
  BackLink,
  Facts,
  follow,
  Label,
  linkTo,
  Loaded,
  PageHead,
  Panel,
} from '@settee/console/internal/web'
import {
  RecordTable,
  useAnswer,
  usePages,
  useServerNow,
  useMessages,
} from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import {
  instancePageSize,
  settingsGroup,
  type ApplicationView,
  type InstanceRow,
} from '../src/api.ts'
import { config, labelOf, linkToApplication } from './api.ts'
import { ForgetDialog } from './forget-dialog.tsx'
import { History } from './history.tsx'
import { pageMessages } from './page-messages.ts'
import { PublishDialog } from './publish-dialog.tsx'
import { RolloutPanel } from './rollout-panel.tsx'
import { ApplicationStatus } from './settings-card.tsx'
import { SettingsPanel } from './settings-panel.tsx'

export function ApplicationPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { application = '', namespace = 'default' } = fields
  const applicationKey = { application, namespace }
  return (
    <>
      <BackLink to={linkTo('/config')}>{t('settings')}</BackLink>
      <PageHead title={labelOf(application, namespace)} />
      <Loaded
        key={linkToApplication(applicationKey)}
        query={useAnswer(config, 'show', applicationKey)}
      >
        {(view) => (
          <>
            <Facts
              facts={[
                [
                  t('common.application'),
                  <ApplicationLink key="application" {...applicationKey} />,
                ],
                [t('namespace'), namespace],
                [t('version'), view.version || t('unpublished')],
                [t('instances'), <ApplicationStatus key="status" row={view} />],
              ]}
            />
            {view.instances.some(({ state }) => state === 'ahead') ? (
              <div className="panel pager config">
                <p className="error-text">{t('stateLost')}</p>
                <PublishDialog
                  isPrimary
                  method="adopt"
                  request={applicationKey}
                  version={view.version}
                  action={t('adopt')}
                  title={t('adopt')}
                />
              </div>
            ) : null}
            {view.rollout === null ? null : (
              <RolloutPanel
                key={view.rollout.version}
                applicationKey={applicationKey}
                rollout={view.rollout}
              />
            )}
            <SettingsPanel view={view} />
            <Instances view={view} />
            <History documentKey={{ dataId: application, group: settingsGroup, namespace }} />
          </>
        )}
      </Loaded>
    </>
  )
}

const tones = { applied: 'good', pending: 'waiting', refused: 'bad', ahead: 'bad' } as const

function Instances({ view }: { readonly view: ApplicationView }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { application, namespace, instanceCount: count } = view
  const { cursor: skip, pager } = usePages<number>()
  const page = useAnswer(config, 'show', { application, namespace, skip }, true).data ?? view
  const nextSkip = (skip ?? 0) + instancePageSize
  const columns: readonly Column<InstanceRow>[] = [
    {
      key: 'id',
      title: t('instance'),
      place: 'lead',
      render: ({ id, labels, refusal, isInRollout }) => (
        <span className="stacked">
          <span className="chips">
            {id}
            {Object.entries(labels).map(([name, value]) => (
              <code key={name}>{`${name}=${value}`}</code>
            ))}
            {isInRollout ? <Label tone="active">{t('inRollout')}</Label> : null}
          </span>
          {refusal === '' ? null : <span className="error-text">{t.text(refusal)}</span>}
        </span>
      ),
    },
    {
      key: 'state',
      title: t('acknowledgement'),
      isObvious: true,
      render: ({ state, isInRollout }) =>
        state === 'applied' && view.isRollingOut && !isInRollout ? (
          <Label tone="calm">{t('state.outside')}</Label>
        ) : (
          <Label tone={tones[state]}>{t(`state.${state}`)}</Label>
        ),
    },
    { key: 'version', title: t('version'), render: ({ version }) => version || null },
    {
      key: 'ip',
      title: t('common.address'),
      isObvious: true,
      render: ({ ip }) => <code>{ip}</code>,
    },
    { key: 'zone', title: t('zone'), render: ({ zone }) => zone || null },
    {
      key: 'since',
      title: t('since'),
      align: 'end',
      render: ({ since }) => format.time(since, now),
    },
  ]
  return (
    <Panel title={t('instances')} aside={count} className="config">
      {count === 0 ? (
        <div className="stack">
          <p className="quiet">{t('noInstances')}</p>
          <ForgetDialog view={view} onDone={() => follow(linkTo('/config'))} />
        </div>
      ) : (
        <RecordTable
          label={t('instances')}
          columns={columns}
          rows={page.instances}
          rowKey={({ id }) => id}
        />
      )}
      {pager(nextSkip < count ? nextSkip : undefined)}
    </Panel>
  )
}
