/** The sagas or workflows that an application orchestrates, for its page. */
import { Breakable, Label, linkTo, Loaded, Panel, RecordTable } from '@settee/console/internal/web'
import { useMessages, type Column, type PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { Version } from './api.ts'
import { listPageOf, titleOf, useVersions, type KindView } from './kind.ts'

export function VersionsPanel({
  kind,
  fields,
}: PageProps & { readonly kind: KindView }): ReactNode {
  const { t, format } = useMessages(kind.messages)
  const linkOf = (name: string) => linkTo(listPageOf(kind, name), { [kind.name]: name })
  const columns: readonly Column<Version>[] = [
    {
      key: 'saga',
      title: t('definition'),
      place: 'lead',
      render: (one) => (
        <>
          <a className="row-link" href={linkOf(titleOf(one))}>
            <Breakable text={titleOf(one)} />
          </a>{' '}
          {one.isPaused ? <Label tone="waiting">{t('paused')}</Label> : null}
        </>
      ),
    },
    { key: 'workers', title: t('workers'), align: 'end', render: (one) => one.workerCount },
    {
      key: 'open',
      title: t('open'),
      align: 'end',
      render: (one) => format.count(one.counts['open']!),
    },
    {
      key: 'stuck',
      title: t('stuck'),
      align: 'end',
      render: ({ counts: { stuck = 0 } }) =>
        stuck === 0 ? 0 : <Label tone="bad">{format.count(stuck)}</Label>,
    },
  ]
  return (
    <Panel title={t('nav')}>
      <Loaded query={useVersions(kind)}>
        {(definitions) => {
          const rows = definitions.filter(({ app }) => app === fields['application'])
          return rows.length === 0 ? (
            <p className="quiet">{t('noneInApplication')}</p>
          ) : (
            <RecordTable label={t('nav')} columns={columns} rows={rows} rowKey={titleOf} />
          )
        }}
      </Loaded>
    </Panel>
  )
}
