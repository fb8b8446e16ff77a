/** The job list: all jobs on one timeline, worst status first, with next runs and workers. */
import {
  CodeSnippet,
  EmptyState,
  FilterLinks,
  follow,
  linkTo,
  Loaded,
} from '@settee/console/internal/web'
import {
  IncidentNotices,
  PageHead,
  Panel,
  SearchField,
  useAnswer,
} from '@settee/console/internal/web'
import { useMessages, type PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { JobList } from '../src/api.ts'
import { statuses } from '../src/statuses.ts'
import { jobLink, jobs } from './api.ts'
import { LimitsPanel } from './limits-panel.tsx'
import { MissingPartitions } from './missing-partitions.tsx'
import { pageMessages } from './page-messages.ts'
import { Workers } from './components.tsx'
import { JobTimeline, readSpanMs } from './timeline.tsx'
import { jobSnippet } from './snippet.ts'
import { useSkip } from './use-skip.ts'

/** If the counts are older than this, the page shows when they were taken. */
const maxCountAgeMs = 2000

export function JobsPage({ fields }: PageProps): ReactNode {
  const { t } = useMessages(pageMessages)
  const { match = '', span } = fields
  const statusFilter = statuses.find((one) => one === fields['only'])
  const { page, pager } = useSkip(50, `${statusFilter} ${match}`)
  const query = useAnswer(
    jobs,
    'list',
    {
      match: match.trim().slice(0, 200),
      only: statusFilter,
      ...page,
      spanMs: readSpanMs(span),
    },
    true,
  )
  return (
    <>
      <PageHead title={t('nav')} hint={t('hint')} />
      <IncidentNotices fits={({ page }) => page.split('?')[0] === '/jobs'} />
      <MissingPartitions of={query.data} />
      <Loaded query={query}>
        {(list) =>
          list.counts.length === 0 && match === '' && !query.isPlaceholderData ? (
            <EmptyState title={t('emptyTitle')} hint={t('emptyHint')}>
              <CodeSnippet code={jobSnippet} />
            </EmptyState>
          ) : (
            <Lists
              list={list}
              fields={{ match, only: statusFilter, span }}
              pager={pager(list.count)}
            />
          )
        }
      </Loaded>
      <LimitsPanel />
      {query.data?.workerCount || query.data?.count ? <Workers /> : null}
    </>
  )
}

function Lists({
  list,
  fields,
  pager,
}: PageProps & { readonly list: JobList; readonly pager: ReactNode }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const { now, items, counts, upcoming, countedAt } = list
  const linkWith = (more: PageProps['fields']) => linkTo('/jobs', { ...fields, ...more })
  const total = counts.reduce((sum, { count }) => sum + count, 0)
  const links = [{ status: undefined, count: total }, ...counts].map(({ status, count }) => ({
    to: linkWith({ only: status }),
    name: t(status ?? 'all'),
    count,
    isProblem: status === 'dead',
    isCurrent: status === fields['only'],
  }))
  const remarks = [
    items.length === 0 && t('noJobs'),
    now - countedAt > maxCountAgeMs && t('counted', { time: format.time(countedAt, now) }),
  ]
  return (
    <>
      <div className="toolbar">
        <FilterLinks label={t('state')} links={links} />
        <SearchField
          label={t('search')}
          value={fields['match']!}
          onChange={(match) => follow(linkWith({ match }), { replace: true })}
        />
      </div>
      {upcoming.length === 0 ? null : (
        <Panel title={t('upcoming')}>
          <ol className="job-upcoming">
            {upcoming.map(({ job, at }) => (
              <li key={job} title={`${job} ${format.time(at, now)}`}>
                <a href={jobLink({ job })}>{job}</a>
                <small className="quiet digits">
                  {at > now ? t('inTime', { duration: format.countdown(at - now) }) : t('now')}
                </small>
              </li>
            ))}
          </ol>
        </Panel>
      )}
      <Panel title={t('timeline')} aside={remarks.filter(Boolean).join(' · ')}>
        <JobTimeline
          items={items}
          now={now}
          spanMs={readSpanMs(fields['span'])}
          onSpan={(span) => follow(linkWith({ span }), { replace: true })}
        />
        {pager}
      </Panel>
    </>
  )
}
