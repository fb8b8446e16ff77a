/** The guarded resources of an application, for its page. Those that refuse calls come first. */
import { extendMessages } from '@settee/console/internal/messages'
import {
  linkTo,
  Loaded,
  Panel,
  RecordTable,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import type { PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { guard } from './api.ts'
import { linkOf } from './guard-card.tsx'
import { pageMessages } from './page-messages.ts'
import { useColumns } from './resources-page.tsx'
import { UnmatchedNames } from './unmatched-names.tsx'

const maxRows = 10

const messages = extendMessages(
  pageMessages,
  {
    noResources: 'This application has not reported a guarded resource recently.',
    showAll: 'Show all {count}',
  },
  { noResources: '该应用最近没有报告受保护的资源。', showAll: '显示全部 {count} 个' },
)

export function ApplicationPanel({ fields: { application, namespace } }: PageProps): ReactNode {
  const { t } = useMessages(messages)
  const columns = useColumns().filter(({ key }) => key !== 'application')
  const query = useAnswer(guard, 'resources')
  const rows = (query.data ?? [])
    .filter((row) => row.application === application && row.namespace === namespace)
    .toSorted((one, other) => Number(one.rule === null) - Number(other.rule === null))
  const showAll = (
    <a href={linkTo('/guard', { text: application })}>{t('showAll', { count: rows.length })}</a>
  )
  return (
    <>
      <Panel title={t('nav')} aside={rows.length > maxRows ? showAll : undefined}>
        <Loaded query={query}>
          {() =>
            rows.length === 0 ? (
              <p className="quiet">{t('noResources')}</p>
            ) : (
              <div className="stack">
                <p className="quiet">{t('hint')}</p>
                <RecordTable
                  label={t('nav')}
                  columns={columns}
                  rows={rows.slice(0, maxRows)}
                  rowKey={linkOf}
                />
              </div>
            )
          }
        </Loaded>
      </Panel>
      <UnmatchedNames
        isWanted={(one) => one.application === application && one.namespace === namespace}
      />
    </>
  )
}
