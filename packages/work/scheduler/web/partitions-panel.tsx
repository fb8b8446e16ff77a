/** The partitions and the nodes that lead them, for the page of nodes. */
import { defineMessages } from '@settee/console/internal/messages'
import { Breakable, IncidentNotices, Label, Loaded, Panel } from '@settee/console/internal/web'
import { ReasonDialog, RecordTable, useAnswer, useMessages } from '@settee/console/internal/web'
import type { Column } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { PartitionRow, Partitions } from '../src/partitions/api.ts'
import { partitions } from './partitions-module.ts'

const messages = defineMessages(
  {
    partitions: 'Partitions',
    partition: 'Partition',
    name: 'Partition {partition}',
    leader: 'Leader',
    noLeader: 'No leader',
    standby: 'Standby',
    share: 'Share of new work',
    database: 'Database',
    placement: 'Partitions by node',
    even: 'Placement: even. All nodes lead partitions.',
    load: 'Placement: load. Only as many nodes lead as the load needs.',
    cpuShare: 'CPU load',
    memoryShare: 'Memory used',
    node: 'Node',
    state: 'State',
    leads: 'Leads',
    led: 'Partition {list} | Partitions {list}',
    hint: 'Jobs, sagas and workflows are spread over these. Each has its own leader.',
    active: 'Active',
    drained: 'Drained',
    action: 'Action',
    drain: 'Drain',
    drainHint:
      'Other nodes take over everything that this node leads. It leads nothing until it is resumed or restarted.',
    resume: 'Resume',
    resumeHint: 'The node gets its share of the partitions again.',
  },
  {
    partitions: '分区',
    partition: '分区',
    name: '分区 {partition}',
    leader: '主节点',
    noLeader: '没有主节点',
    standby: '备用节点',
    share: '新任务占比',
    database: '数据库',
    placement: '各节点的分区',
    even: '放置策略：even。所有节点都负责分区。',
    load: '放置策略：load。负责分区的节点数随负载增减。',
    cpuShare: 'CPU 负载',
    memoryShare: '内存占用',
    node: '节点',
    state: '状态',
    leads: '负责的分区',
    led: '分区 {list}',
    hint: '任务、Saga 和工作流分布在这些分区中，每个分区有自己的主节点。',
    active: '正常',
    drained: '已排空',
    action: '操作',
    drain: '排空',
    drainHint: '此节点负责的一切都将由其他节点接管。恢复或重启之前，它不再担任主节点。',
    resume: '恢复',
    resumeHint: '此节点将重新分到分区。',
  },
)

export function PartitionsPanel(): ReactNode {
  const { t } = useMessages(messages)
  const query = useAnswer(partitions, 'list')
  return (
    <>
      <IncidentNotices fits={({ module }) => module === partitions.module} />
      {query.data === undefined || query.data.items.length === 1 ? null : (
        <Loaded query={query}>
          {(view) => (
            <>
              <Panel title={t('partitions')} aside={t('hint')}>
                <PartitionTable items={view.items} />
              </Panel>
              <Panel title={t('placement')} aside={t(view.placement === 'load' ? 'load' : 'even')}>
                <NodeTable {...view} />
              </Panel>
            </>
          )}
        </Loaded>
      )}
    </>
  )
}

function PartitionTable({ items }: Pick<Partitions, 'items'>): ReactNode {
  const { t } = useMessages(messages)
  const columns: readonly Column<PartitionRow>[] = [
    {
      key: 'partition',
      title: t('partition'),
      place: 'lead',
      render: ({ partition, problem }) => (
        <span className="stacked">
          <strong>{t('name', { partition })}</strong>
          {problem === '' ? null : <span className="quiet breakable">{t.text(problem)}</span>}
        </span>
      ),
    },
    {
      key: 'leader',
      title: t('leader'),
      render: ({ leader }) => leader || <Label tone="bad">{t('noLeader')}</Label>,
    },
    { key: 'standby', title: t('standby'), render: ({ standby }) => standby || null },
    {
      key: 'share',
      title: t('share'),
      align: 'end',
      render: ({ share }) => formatShare(share),
    },
    {
      key: 'database',
      title: t('database'),
      place: 'wide',
      render: ({ database }) => <Breakable text={database} />,
    },
  ]
  const rowKey = ({ partition }: PartitionRow) => String(partition)
  return <RecordTable label={t('partitions')} columns={columns} rows={items} rowKey={rowKey} />
}

function formatShare(share: number | undefined): string | null {
  return share === undefined ? null : `${Math.round(100 * share)} %`
}

function listNodes({ items, drained, nodes = [] }: Partitions) {
  const addresses = new Set([...items.flatMap((one) => [one.leader, one.standby]), ...drained])
  for (const { address } of nodes) addresses.add(address)
  addresses.delete('')
  return [...addresses].sort().map((address) => ({
    ...nodes.find((one) => one.address === address),
    address,
    isDrained: drained.includes(address),
    led: items.filter(({ leader }) => leader === address).map(({ partition }) => partition),
  }))
}

function NodeTable(view: Partitions): ReactNode {
  const { t } = useMessages(messages)
  const rows = listNodes(view)
  const activeCount = rows.filter(({ isDrained }) => !isDrained).length
  const columns: readonly Column<(typeof rows)[number]>[] = [
    {
      key: 'node',
      title: t('node'),
      place: 'lead',
      render: ({ address }) => <strong className="breakable">{address}</strong>,
    },
    {
      key: 'state',
      title: t('state'),
      place: 'mark',
      render: ({ isDrained }) => (
        <Label tone={isDrained ? 'waiting' : 'good'}>{t(isDrained ? 'drained' : 'active')}</Label>
      ),
    },
    {
      key: 'leads',
      title: t('leads'),
      render: ({ led }) =>
        led.length === 0 ? null : t('led', { count: led.length, list: led.join(', ') }),
    },
    ...(['cpuShare', 'memoryShare'] as const).map((key): Column<(typeof rows)[number]> => ({
      key,
      title: t(key),
      align: 'end',
      render: (row) => formatShare(row[key]),
    })),
    {
      key: 'action',
      title: t('action'),
      place: 'wide',
      isObvious: true,
      render({ address, isDrained }) {
        const method = isDrained ? 'resume' : 'drain'
        return (
          <ReasonDialog
            key={method}
            api={partitions}
            method={method}
            request={{ address }}
            action={t(method)}
            title={`${t(method)} · ${address}`}
            isDisabled={!isDrained && activeCount === 1}
          >
            <p>{t(`${method}Hint`)}</p>
          </ReasonDialog>
        )
      },
    },
  ]
  return (
    <RecordTable
      label={t('placement')}
      columns={columns}
      rows={rows}
      rowKey={(one) => one.address}
    />
  )
}
