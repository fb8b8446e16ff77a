/** The scheduler's card on the overview, which lists the jobs with the worst status. */
import {
  Card,
  Counts,
  Label,
  linkTo,
  Loaded,
  useAnswer,
  useMessages,
} from '@settee/console/internal/web'
import { addressOf, type Localizer, type Tone } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { JobList } from '../src/api.ts'
import { hasProblem, type Status } from '../src/statuses.ts'
import { jobLink, jobs } from './api.ts'
import { cardMessages } from './card-messages.ts'

const worstJobsQuery = { limit: 4, spanMs: 0 }
/** The overview shows a warning when a job is late by at least this long. */
const lateMs = 60_000

export const delays = {
  address: addressOf(jobs, 'list', { ...worstJobsQuery, only: 'late' }),
  describe: ({ items, now }: JobList, { t, format }: Localizer<'isLate'>): readonly string[] =>
    items
      .filter(({ since }) => now - (since ?? now) >= lateMs)
      .map(({ job, since }) => t('isLate', { job, duration: format.duration(now - since!) })),
}

export function JobsCard(): ReactNode {
  const { t } = useMessages(cardMessages)
  const renderList = ({ count, counts, workerCount, items }: JobList) => {
    const problemCount = counts.reduce(
      (sum, one) => sum + (hasProblem(one.status) ? one.count : 0),
      0,
    )
    return (
      <>
        <Counts
          counts={[
            { name: t('nav'), value: count },
            { name: t('workers'), value: workerCount },
            { name: t('amiss'), value: problemCount, tone: 'bad' },
          ]}
        />
        <ul className="lines">
          {items.map((one) => (
            <li key={one.job}>
              <a style={{ overflowWrap: 'anywhere' }} href={jobLink(one)}>
                {one.job}
              </a>
              <Label tone={toneOf(one.status)}>{t(one.status)}</Label>
            </li>
          ))}
        </ul>
      </>
    )
  }
  return (
    <Card title={t('nav')} to={linkTo('/jobs')}>
      <Loaded query={useAnswer(jobs, 'list', worstJobsQuery)}>{renderList}</Loaded>
    </Card>
  )
}

const tones: Partial<Record<Status, Tone>> = {
  dead: 'bad',
  blocked: 'bad',
  missed: 'bad',
  running: 'active',
  stopping: 'active',
  succeeded: 'good',
}

export function toneOf(status: Status): Tone {
  return tones[status] ?? (hasProblem(status) ? 'waiting' : 'calm')
}
