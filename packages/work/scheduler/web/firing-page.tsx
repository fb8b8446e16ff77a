/** The page of one firing: its shards, their attempts, and the live log of an attempt. */
import {
  BackLink,
  Facts,
  Found,
  Label,
  linkTo,
  Panel,
  RecordTable,
  UserText,
} from '@settee/console/internal/web'
import { useAnswer, useServerNow, useTitle, useMessages } from '@settee/console/internal/web'
import type { Column, PageProps } from '@settee/console/internal/web'
import { useState, type ReactNode } from 'react'
import type { FiringDetail, ShardView } from '../src/api.ts'
import { isWorse } from '../src/statuses.ts'
import { firingLink, jobLink, jobs } from './api.ts'
import { toneOf } from './jobs-card.tsx'
import { pageMessages } from './page-messages.ts'
import { Action, Reason, StatusLabel } from './components.tsx'
import { useSkip } from './use-skip.ts'

const shardsPerPage = 100

interface FiringProps {
  readonly firing: FiringDetail
}
interface ShardProps extends FiringProps {
  readonly shard: ShardView
}
type Attempt = ShardView['attempts'][number]

export function FiringPage({ fields }: PageProps): ReactNode {
  const { job = '', id = '' } = fields
  const { page, pager } = useSkip(shardsPerPage, id)
  useTitle(`${job} #${id}`)
  return (
    <>
      <BackLink to={jobLink({ job })}>
        <span className="job-text">{job}</span>
      </BackLink>
      <Found
        key={id}
        query={useAnswer(jobs, 'firing', { job, firing: Number(id), skip: page.skip })}
      >
        {(firing) => (
          <>
            <Head firing={firing} />
            {firing.shards.length === 0 ? null : (
              <Runs firing={firing} fields={fields} pager={pager(firing.shardCount)} />
            )}
          </>
        )}
      </Found>
    </>
  )
}

function Head({ firing }: FiringProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { job, id, status, why, heldKey } = firing
  const isIncident = status === 'dead' || why?.kind === 'rescheduled'
  const action = { request: { job, firing: id }, subject: `${job} #${id}` }
  const code = (text: string) => (text === '' ? null : <code className="job-text">{text}</code>)
  return (
    <div className="panel stack">
      <div className="head-row">
        <h1>{action.subject}</h1>
        <StatusLabel of={firing} />
        <div className="head-row head-row-end">
          {isIncident ? <Action method="retry" {...action} isPrimary /> : null}
          {status === 'deferred' ? <Action method="promote" {...action} /> : null}
          {(firing.isOpen || isIncident) && !firing.managedBy ? (
            // "Discard" must not turn into "Stop" when another operator retries the firing.
            <Action
              key={String(isIncident)}
              method="cancel"
              {...action}
              request={{ ...action.request, dead: status === 'dead' }}
              action={t(isIncident ? 'giveUp' : 'cancel')}
            />
          ) : null}
        </div>
      </div>
      {why && (
        <p className="toned-notice" data-tone={toneOf(status)}>
          <Reason why={why} isComplete />
        </p>
      )}
      <Facts
        facts={[
          [t('scheduledAt'), format.time(firing.scheduledAt, now)],
          [t('lastTime'), firing.count > 1 ? format.time(firing.endedAt!, now) : null],
          [t('cause'), t(`cause.${firing.cause}`)],
          [t('delayMs'), format.duration(firing.delayMs)],
          [t('durationMs'), firing.startedAt && format.duration(firing.durationMs)],
          [t('key'), code(firing.key)],
          [heldKey ? t(`heldKey.${heldKey.mode}`) : '', code(heldKey?.key ?? '')],
          [t('failureOf'), code(firing.failureOf ?? '')],
          [t('payload'), code(firing.payload)],
          [t('result'), code(firing.result ?? '')],
        ]}
      />
    </div>
  )
}

function Runs({
  firing,
  fields,
  pager,
}: FiringProps & PageProps & { readonly pager: ReactNode }): ReactNode {
  const { shards } = firing
  // Select the worst shard once, when the page opens, so that the displayed log does not switch to
  // another shard while the user reads it.
  const [initialShard] = useState(
    () => shards.reduce((one, other) => (isWorse(other.status, one.status) ? other : one)).shard,
  )
  const shard =
    shards.find((one) => one.shard === Number(fields['shard'] ?? initialShard)) ?? shards[0]!
  const attempt =
    shard.attempts.find(({ token }) => String(token) === fields['attempt']) ?? shard.attempts.at(-1)
  return (
    <>
      {shards.length > 1 ? <Shards firing={firing} shard={shard} /> : null}
      {pager}
      <Attempts firing={firing} shard={shard} />
      {attempt && <LogPanel firing={firing} shard={shard} attempt={attempt} />}
    </>
  )
}

function Shards({ firing, shard }: ShardProps): ReactNode {
  const { t } = useMessages(pageMessages)
  return (
    <Panel title={t('shards')}>
      <div className="job-shards">
        {firing.shards.map((one) => (
          <a
            key={one.shard}
            href={`${firingLink(firing)}?shard=${one.shard}`}
            aria-current={one === shard || undefined}
          >
            {t('shard', { shard: one.shard })} <StatusLabel of={one} />
            <Progress {...one} />
          </a>
        ))}
      </div>
    </Panel>
  )
}

function Progress({ done, total }: ShardView): ReactNode {
  const { t, format } = useMessages(pageMessages)
  return total === 0 ? null : (
    <span className="job-progress quiet digits">
      <progress aria-label={t('progress')} value={done} max={total} />
      {format.count(done)} / {format.count(total)}
    </span>
  )
}

function Attempts({ firing, shard }: ShardProps): ReactNode {
  const { t, format } = useMessages(pageMessages)
  const now = useServerNow()
  const { attempts, retryAt } = shard
  const columns = useColumns({ firing, shard }, now)
  return (
    <Panel
      title={t('attempts')}
      className="figures-below"
      aside={firing.shardCount > 1 ? t('shard', { shard: shard.shard }) : <Progress {...shard} />}
    >
      <div className="stack">
        {attempts.length === 0 ? (
          <p className="quiet">{t('notStarted')}</p>
        ) : (
          <RecordTable
            label={t('attempts')}
            columns={columns}
            rows={attempts}
            rowKey={({ token }) => String(token)}
          />
        )}
        {retryAt === null ? null : <p>{t('retryAt', { time: format.time(retryAt, now) })}</p>}
      </div>
    </Panel>
  )
}

function useColumns({ firing, shard }: ShardProps, now: number): readonly Column<Attempt>[] {
  const { t, format } = useMessages(pageMessages)
  return [
    {
      key: 'token',
      title: t('token'),
      place: 'lead',
      render: ({ token }) => (
        <a className="digits" href={`${firingLink(firing)}?shard=${shard.shard}&attempt=${token}`}>
          {token}
        </a>
      ),
    },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      render: ({ ending }) =>
        ending === 'running' || ending === 'succeeded' ? (
          <StatusLabel of={{ status: ending }} />
        ) : (
          <Label tone={ending === 'released' ? 'calm' : 'bad'}>{t(`ending.${ending}`)}</Label>
        ),
    },
    { key: 'at', title: t('startedAt'), render: ({ startedAt }) => format.time(startedAt, now) },
    {
      key: 'ran',
      title: t('durationMs'),
      align: 'end',
      render: ({ startedAt, endedAt }) => format.duration((endedAt ?? now) - startedAt),
    },
    {
      key: 'worker',
      title: t('worker'),
      render: ({ worker }) => <span className="job-text">{worker}</span>,
    },
    {
      key: 'trace',
      title: t('trace'),
      isObvious: true,
      render: ({ traceId }) =>
        traceId === '' ? null : <a href={linkTo('/traces/:traceId', { traceId })}>{t('trace')}</a>,
    },
    {
      key: 'why',
      title: t('why'),
      place: 'wide',
      render: ({ reason }) => (reason === '' ? null : <UserText text={t.text(reason)} lines={4} />),
    },
  ]
}

function LogPanel({
  firing: { job, id },
  shard: { shard },
  attempt,
}: ShardProps & { readonly attempt: Attempt }): ReactNode {
  const { t, format } = useMessages(pageMessages)
  return (
    <Panel title={t('log')} aside={`${t('token')} ${attempt.token}`}>
      <Found query={useAnswer(jobs, 'log', { job, firing: id, shard, attempt: attempt.token })}>
        {({ lines, goneCount, isKept }) => (
          <>
            {goneCount === 0 ? null : (
              <p className="quiet">{t('goneLines', { count: goneCount })}</p>
            )}
            {lines.length + goneCount === 0 ? (
              <p className="quiet">
                {t(isKept && attempt.endedAt === null ? 'noLogYet' : 'noLog')}
              </p>
            ) : (
              <div className="job-log" role="log" tabIndex={0} translate="no">
                <pre>
                  {lines.map(({ at, text }, index) => (
                    <span key={goneCount + index}>
                      <span className="quiet">{format.instant(at, attempt.startedAt)}</span>
                      {`  ${text}\n`}
                    </span>
                  ))}
                </pre>
              </div>
            )}
          </>
        )}
      </Found>
    </Panel>
  )
}
