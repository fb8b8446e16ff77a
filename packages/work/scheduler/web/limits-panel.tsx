/** The limits that steps and jobs are using, for the page of jobs. */
import { defineMessages } from '@settee/console/internal/messages'
import { Panel, RecordTable, useAnswer, useMessages } from '@settee/console/internal/web'
import type { Column } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { LimitView } from '../src/api.ts'
import { jobs } from './api.ts'
import { useSkip } from './use-skip.ts'

const messages = defineMessages(
  {
    limits: 'Limits',
    hint: 'Jobs, consumers and the steps of workflows share these.',
    name: 'Limit',
    usedCount: 'In use',
    waitingCount: 'Waiting',
    concurrency: 'Concurrency',
    perKey: 'Per key',
    perSecond: 'Per second',
    rates: 'Rates',
    rate: '{startCount} of {maxCount} in {period}',
    ratePerKey: '{maxCount} in {period} for each key',
    usedUp: 'Rate used up until {time}',
    awaitsHolders: 'Waiting for processes that had permits before the restart',
    keys: 'Busiest keys',
    key: '{key}: {usedCount} in use, {waitingCount} waiting',
  },
  {
    limits: '限额',
    hint: '任务、消费者和工作流的步骤共用这些限额。',
    name: '限额',
    usedCount: '使用中',
    waitingCount: '等待中',
    concurrency: '并发上限',
    perKey: '每个键',
    perSecond: '每秒',
    rates: '速率',
    rate: '每 {period} 最多 {maxCount} 次，已用 {startCount} 次',
    ratePerKey: '每个键每 {period} 最多 {maxCount} 次',
    usedUp: '配额已用完，{time} 恢复',
    awaitsHolders: '正在等待重启前持有许可的进程',
    keys: '最繁忙的键',
    key: '{key}：{usedCount} 个使用中，{waitingCount} 个等待中',
  },
)
const numbers = ['usedCount', 'waitingCount', 'concurrency', 'perKey', 'perSecond'] as const

export function LimitsPanel(): ReactNode {
  const { t, format } = useMessages(messages)
  const { page, pager } = useSkip(50)
  const { items = [], count = 0, now = 0 } = useAnswer(jobs, 'limits', page, true).data ?? {}
  if (count === 0) return null
  const describeRate = ({ count: maxCount, periodMs }: LimitView['ratesPerKey'][number]) => ({
    maxCount,
    period: format.duration(periodMs),
  })
  const describeRest = (resumesAt: number): string =>
    t('usedUp', { time: format.time(resumesAt, now) })
  const columns: readonly Column<LimitView>[] = [
    {
      key: 'name',
      title: t('name'),
      place: 'lead',
      render: ({ name }) => <strong className="breakable">{name}</strong>,
    },
    ...numbers.map((key): Column<LimitView> => ({
      key,
      title: t(key),
      align: 'end',
      render: (row) => row[key]?.toString() ?? null,
    })),
    {
      key: 'rates',
      title: t('rates'),
      place: 'wide',
      render: ({ rates, ratesPerKey, resumesAt, awaitsHolders }) => (
        <span className="stacked">
          {[
            ...rates.map((one) => t('rate', { ...describeRate(one), startCount: one.startCount })),
            ...ratesPerKey.map((one) => t('ratePerKey', describeRate(one))),
          ].map((text) => (
            <span key={text}>{text}</span>
          ))}
          {resumesAt !== null && <strong>{describeRest(resumesAt)}</strong>}
          {awaitsHolders && <strong>{t('awaitsHolders')}</strong>}
        </span>
      ),
    },
    {
      key: 'keys',
      title: t('keys'),
      place: 'wide',
      render: ({ keys }) => (
        <span className="stacked breakable">
          {keys.map(({ resumesAt, ...load }) => (
            <span key={load.key}>
              {t('key', load)}
              {resumesAt !== null && ` · ${describeRest(resumesAt)}`}
            </span>
          ))}
        </span>
      ),
    },
  ]
  return (
    <Panel title={t('limits')} aside={t('hint')}>
      <RecordTable label={t('limits')} columns={columns} rows={items} rowKey={({ name }) => name} />
      {pager(count)}
    </Panel>
  )
}
