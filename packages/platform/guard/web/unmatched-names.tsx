/** The names in rules that match no resource. */
import {
  Breakable,
  Panel,
  RecordTable,
  useAnswer,
  useMessages,
  UserText,
  type Column,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { UnmatchedName } from '../src/api.ts'
import { guard } from './api.ts'
import { formatApplication, linkOf } from './guard-card.tsx'
import { pageMessages } from './page-messages.ts'

/** Renders nothing unless a name passes `isWanted`. */
export function UnmatchedNames(props: {
  readonly isWanted: (name: UnmatchedName) => boolean
}): ReactNode {
  const { t } = useMessages(pageMessages)
  const rows = useAnswer(guard, 'unmatched').data?.filter(props.isWanted) ?? []
  if (rows.length === 0) return null
  const columns: readonly Column<UnmatchedName>[] = [
    {
      key: 'name',
      title: t('nameInRule'),
      place: 'lead',
      render: (one) => <ResourceLink name={one} />,
    },
    {
      key: 'application',
      title: t('application'),
      render: (one) => <UserText text={formatApplication(one)} />,
    },
    {
      key: 'nearest',
      title: t('nearest'),
      render: (one) =>
        one.nearest === '' ? null : <ResourceLink name={{ ...one, resource: one.nearest }} />,
    },
  ]
  return (
    <Panel title={t('unmatched')}>
      <div className="stack">
        {' '}
        <p className="quiet">{t('unmatchedHint')}</p>
        <RecordTable label={t('unmatched')} columns={columns} rows={rows} rowKey={linkOf} />
      </div>
    </Panel>
  )
}

function ResourceLink({ name }: { readonly name: UnmatchedName }): ReactNode {
  return (
    <a href={linkOf(name)}>
      <Breakable text={name.resource} />
    </a>
  )
}
