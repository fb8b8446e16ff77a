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
    hint: 'Jobs and the steps of workflows share these.',
    name: 'Limit',
    usedCount: 'In use',
    waitingCount: 'Waiting',
    concurrency: 'Concurrency',
    perKey: 'Per key',
    perSecond: 'Per second',
    keys: 'Busiest keys',
    key: '{key}: {usedCount} in use, {waitingCount} waiting',
  },
  {
    limits: '限额',
    hint: '任务和工作流的步骤共用这些限额。',
    name: '限额',
    usedCount: '使用中',
    waitingCount: '等待中',
    concurrency: '并发上限',
    perKey: '每个键',
    perSecond: '每秒',
    keys: '最繁忙的键',
    key: '{key}：{usedCount} 个使用中，{waitingCount} 个等待中',
  },
)
const numbers = ['usedCount', 'waitingCount', 'concurrency', 'perKey', 'perSecond'] as const

export function LimitsPanel(): ReactNode {
  const { t } = useMessages(messages)
  const { page, pager } = useSkip(50)
  const { items = [], count = 0 } = useAnswer(jobs, 'limits', page, true).data ?? {}
  if (count === 0) return null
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
      key: 'keys',
      title: t('keys'),
      place: 'wide',
      render: ({ keys }) => (
        <span className="stacked breakable">
          {keys.map((one) => (
            <span key={one.key}>{t('key', { ...one })}</span>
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
