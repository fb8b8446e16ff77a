/** Lists the versions of an application or document, with their changes and a button to revert. */
import { Label, Loaded, Panel, RecordTable, useAnswer } from '@settee/console/internal/web'
import { useServerNow, useMessages, type Column } from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import { isInternalGroup, type DocumentRow, type VersionRow } from '../src/api.ts'
import { config } from './api.ts'
import { pageMessages } from './page-messages.ts'
import { Difference, PublishDialog } from './publish-dialog.tsx'

export type DocumentKey = Pick<DocumentRow, 'dataId' | 'group' | 'namespace'>

const tones = {
  current: 'good',
  former: 'calm',
  rollingOut: 'active',
  takenBack: 'bad',
  removed: 'calm',
} as const

export function History({ documentKey }: { readonly documentKey: DocumentKey }): ReactNode {
  const { t } = useMessages(pageMessages)
  const query = useAnswer(config, 'history', documentKey)
  const columns = useColumns(documentKey, query.data?.[0])
  return (
    <Panel title={t('history')} className="config config-history">
      <Loaded query={query}>
        {(rows) =>
          rows.length === 0 ? (
            <p className="quiet">{t('noHistory')}</p>
          ) : (
            <RecordTable
              label={t('history')}
              columns={columns}
              rows={rows}
              rowKey={({ version }) => String(version)}
            />
          )
        }
      </Loaded>
    </Panel>
  )
}

function useColumns(
  documentKey: DocumentKey,
  newest: VersionRow | undefined,
): readonly Column<VersionRow>[] {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  // Only one version is expanded at a time, because each expanded version subscribes to a topic of
  // the event stream.
  const [expandedVersion, setExpandedVersion] = useState<number>()
  const canRevert = newest?.state !== 'rollingOut'
  const columns: readonly Column<VersionRow>[] = [
    { key: 'version', title: t('version'), render: ({ version }) => <strong>{version}</strong> },
    {
      key: 'state',
      title: t('state'),
      isObvious: true,
      render: ({ state }) => <Label tone={tones[state]}>{t(`state.${state}`)}</Label>,
    },
    {
      key: 'at',
      title: t('changes.when'),
      isObvious: true,
      render: ({ at }) => format.time(at, now),
    },
    { key: 'by', title: t('changes.who'), isObvious: true, render: ({ by }) => by },
    {
      key: 'why',
      title: t('changes.what'),
      place: 'wide',
      render: ({ version, why }) => (
        <details
          name="version"
          onToggle={({ currentTarget }) => currentTarget.open && setExpandedVersion(version)}
        >
          <summary>{why || t('changes.noReason')}</summary>
          {expandedVersion === version ? (
            <VersionChanges documentKey={documentKey} to={version} />
          ) : null}
        </details>
      ),
    },
    {
      key: 'back',
      title: t('revert'),
      isObvious: true,
      align: 'end',
      render: ({ version, state }) =>
        state === 'former' && canRevert ? (
          <PublishDialog
            method="revert"
            version={newest!.version}
            request={{ ...documentKey, to: version }}
            action={t('revertTo', { version })}
            title={t('revertTitle', { version, name: documentKey.dataId })}
          />
        ) : null,
    },
  ]
  return columns.filter(({ key }) => key !== 'back' || !isInternalGroup(documentKey.group))
}

function VersionChanges({
  documentKey,
  to,
}: {
  readonly documentKey: DocumentKey
  readonly to: number
}): ReactNode {
  const query = useAnswer(config, 'difference', { ...documentKey, to })
  return <Loaded query={query}>{(changes) => <Difference changes={changes} />}</Loaded>
}
