/** The job section of the console: what ran, what is late, and why. */
import { ScheduleOutlined } from '@ant-design/icons'
import { lateMessages, latePage, type Section } from '@settee/console/internal/web'
import { jobs } from './api.ts'
import { delays, JobsCard } from './jobs-card.tsx'
import { partitionModule } from './partitions-module.ts'
import { cardMessages, cardTexts } from './card-messages.ts'
import { rephrase } from './rephrase.ts'

export const section: Section = {
  api: jobs,
  // The overview formats `delays` before the late messages have arrived.
  messages: Object.assign(
    lateMessages(
      { en: cardTexts.en.nav, zh: cardTexts.zh.nav },
      async () => (await import('./messages.ts')).jobMessages,
    ),
    cardMessages,
  ),
  rephrase,
  otherModules: [partitionModule],
  icon: <ScheduleOutlined />,
  group: 'work',
  order: 23,
  pages: {
    '/jobs': latePage(async () => (await import('./jobs-page.tsx')).JobsPage),
    '/jobs/:job': latePage(async () => (await import('./job-page.tsx')).JobPage),
    '/jobs/:job/firings/:id': latePage(async () => (await import('./firing-page.tsx')).FiringPage),
  },
  Card: JobsCard,
  applicationPanel: {
    order: 40,
    Panel: latePage(async () => (await import('./application-panel.tsx')).ApplicationPanel),
  },
  NodesPanel: latePage(async () => (await import('./partitions-panel.tsx')).PartitionsPanel),
  delays,
}
