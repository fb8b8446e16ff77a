/** The limits section of the console: passed and refused calls, and the rules that cause them. */
import { SafetyOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { guard } from './api.ts'
import { GuardCard } from './guard-card.tsx'
import { guardMessages } from './messages.ts'

export const section: Section = {
  api: guard,
  messages: guardMessages,
  icon: <SafetyOutlined />,
  group: 'traffic',
  order: 50,
  pages: {
    '/guard': latePage(async () => (await import('./resources-page.tsx')).ResourcesPage),
    '/guard/:application/:resource': latePage(
      async () => (await import('./resource-page.tsx')).ResourcePage,
    ),
  },
  Card: GuardCard,
  applicationPanel: {
    order: 60,
    Panel: latePage(async () => (await import('./application-panel.tsx')).ApplicationPanel),
  },
}
