/** The overview card: transaction counts and throughput. */
import { Card, Counts, linkTo, Loaded, useAnswer, useMessages } from '@settee/console/internal/web'
import type { ReactNode } from 'react'
import type { TransactionState } from '../src/api.ts'
import { tx } from './api.ts'
import { ThroughputChart } from './throughput-chart.tsx'
import { cardMessages } from './card-messages.ts'

export function TransactionCard(): ReactNode {
  const { t } = useMessages(cardMessages)
  return (
    <Card title={t('nav')} to={linkTo('/transactions')} isWide>
      <Loaded query={useAnswer(tx, 'overview')}>
        {({ counts, series }) => (
          <>
            <Counts
              counts={[
                { name: t('card.active'), value: counts.activeCount, to: listOf('active') },
                {
                  name: t('card.retrying'),
                  value: counts.retryingCount,
                  tone: 'waiting',
                  to: listOf('retrying'),
                },
                {
                  name: t('card.failed'),
                  value: counts.failedCount,
                  tone: 'bad',
                  to: listOf('failed'),
                },
                {
                  name: t('card.committed'),
                  value: counts.committedTotal,
                  to: listOf('committed'),
                },
                {
                  name: t('card.rolledBack'),
                  value: counts.rolledBackTotal,
                  to: listOf('rolledBack'),
                },
                {
                  name: t('card.locks'),
                  value: counts.lockCount,
                  ...(counts.lockWaiterCount > 0 && {
                    note: t('card.lockWaiters', { count: counts.lockWaiterCount }),
                  }),
                },
              ]}
            />
            <ThroughputChart series={series} />
          </>
        )}
      </Loaded>
    </Card>
  )
}

function listOf(state: TransactionState): string {
  return linkTo('/transactions', { state })
}
