/** The SQL statements and lock waits of all services, slowest first. */
import {
  EmptyState,
  Loaded,
  PageHead,
  TimeRangePicker,
  useMessages,
  type PageProps,
} from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import { ObserveTabs } from './observe-tabs.tsx'
import { Operations } from './operations.tsx'
import { useOperations } from './use-operations.ts'
import { defaultMinutes, minutesOf } from './period.ts'
import { pageMessages } from './page-messages.ts'
import './section.css'

export function StatementsPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const minutes = minutesOf(fields)
  const { query, pager } = useOperations({ minutes })
  return (
    <>
      <PageHead title={t('statements.title')} />
      <div className="toolbar">
        <ObserveTabs current="/statements" minutes={minutes} />
        <TimeRangePicker
          page="/statements"
          fields={{}}
          range={{ minutes }}
          defaultMinutes={defaultMinutes}
        />
      </div>
      <Loaded query={query}>
        {(operations) => {
          const slowestFirst = operations
            .filter(({ kind }) => kind !== 'call')
            .toSorted((one, other) => other.p99Ms - one.p99Ms)
          return slowestFirst.length === 0 ? (
            <EmptyState title={t('statements.none')} hint={t('statements.noneHint')} />
          ) : (
            <Operations operations={slowestFirst} minutes={minutes} showsServices />
          )
        }}
      </Loaded>
      {pager}
    </>
  )
}
