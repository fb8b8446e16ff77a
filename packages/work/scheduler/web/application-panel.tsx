/** The jobs of an application, for its page. */
import { extendMessages } from '@settee/console/internal/messages'
import {
  Breakable,
  linkTo,
  Loaded,
  Panel,
  RecordTable,
  useAnswer,
} from '@settee/console/internal/web'
import { useMessages, type Column, type PageProps } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { JobList, JobView } from '../src/api.ts'
import { jobLink, jobs } from './api.ts'
import { Reason, StatusLabel } from './components.tsx'
import { jobMessages } from './messages.ts'
import { MissingPartitions } from './missing-partitions.tsx'

const messages = extendMessages(
  jobMessages,
  {
    job: 'Job',
    status: 'Status',
    nextRun: 'Next run',
    noJobs: 'This application has no jobs.',
    mayHaveMore: 'The list may be incomplete. Search all jobs',
  },
  {
    job: '任务',
    status: '状态',
    nextRun: '下次运行',
    noJobs: '该应用没有任务。',
    mayHaveMore: '列表可能不完整。搜索所有任务',
  },
)

export function ApplicationPanel({ fields: { application = '' } }: PageProps): ReactNode {
  const { t } = useMessages(messages)
  // `match` also finds the jobs of other applications that contain this name.
  const match = application.slice(0, 200)
  return (
    <Panel title={t('nav')}>
      <Loaded query={useAnswer(jobs, 'list', { match, limit: 200, spanMs: 0 })}>
        {(list) => {
          const rows = list.items.filter(({ app }) => app === application)
          const isComplete = list.count === list.items.length
          return (
            <>
              <MissingPartitions of={list} />
              {rows.length > 0 ? <JobTable rows={rows} now={list.now} /> : null}
              {rows.length === 0 && isComplete ? <p className="quiet">{t('noJobs')}</p> : null}
              {isComplete ? null : <a href={linkTo('/jobs', { match })}>{t('mayHaveMore')}</a>}
            </>
          )
        }}
      </Loaded>
    </Panel>
  )
}

function JobTable(props: { readonly rows: JobList['items']; readonly now: number }): ReactNode {
  const { t, format } = useMessages(messages)
  const columns: readonly Column<JobView>[] = [
    {
      key: 'job',
      title: t('job'),
      place: 'lead',
      render: (one) => (
        <span className="stacked">
          <a className="row-link" href={jobLink(one)}>
            <Breakable text={one.job} />
          </a>
          <Reason why={one.why} />
        </span>
      ),
    },
    { key: 'status', title: t('status'), place: 'mark', render: (one) => <StatusLabel of={one} /> },
    { key: 'workers', title: t('workers'), align: 'end', render: (one) => one.workerCount },
    {
      key: 'next',
      title: t('nextRun'),
      align: 'end',
      render: ({ nextAt }) => (nextAt === null ? null : format.time(nextAt, props.now)),
    },
  ]
  return <RecordTable label={t('nav')} columns={columns} rows={props.rows} rowKey={jobLink} />
}
