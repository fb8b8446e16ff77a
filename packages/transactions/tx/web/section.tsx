/** The console's transactions section: list, details, orphans, and the overview card. */
import { SwapOutlined } from '@ant-design/icons'
import { addressOf, latePage, type Section } from '@settee/console/internal/web'
import { tx } from './api.ts'
import { explainDelays, withoutJdbc } from './explain.ts'
import { TransactionCard } from './transaction-card.tsx'
import { txMessages } from './messages.ts'
import './section.css'

export const section: Section = {
  api: tx,
  messages: txMessages,
  icon: <SwapOutlined />,
  group: 'work',
  order: 10,
  pages: {
    '/transactions': latePage(
      async () => (await import('./transactions-page.tsx')).TransactionsPage,
    ),
    '/transactions/:xid': latePage(
      async () => (await import('./transaction-page.tsx')).TransactionPage,
    ),
    '/orphans': latePage(async () => (await import('./orphans-page.tsx')).OrphansPage),
  },
  rephrase: withoutJdbc,
  Card: TransactionCard,
  delays: {
    address: addressOf(tx, 'overview'),
    describe: explainDelays,
  },
}
