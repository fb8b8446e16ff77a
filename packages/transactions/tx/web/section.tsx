/** The console's transactions section: list, details, orphans, and the overview card. */
import { SwapOutlined } from '@ant-design/icons'
import { addressOf, lateMessages, latePage, type Section } from '@settee/console/internal/web'
import { tx } from './api.ts'
import { explainDelays, withoutJdbc } from './explain.ts'
import { TransactionCard } from './transaction-card.tsx'
import { cardMessages, cardTexts } from './card-messages.ts'
import './section.css'

export const section: Section = {
  api: tx,
  // The overview formats `delays` before the late messages have arrived.
  messages: Object.assign(
    lateMessages(
      { en: cardTexts.en.nav, zh: cardTexts.zh.nav },
      async () => (await import('./messages.ts')).txMessages,
    ),
    cardMessages,
  ),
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
