/** The saga section of the console: status, history and operator actions. */
import { ForkOutlined } from '@ant-design/icons'
import { lateMessages, latePage, type Section } from '@settee/console/internal/web'
import { CountsCard } from '@settee/durable/internal/web-card'
import { sagas } from './api.ts'

const SagasPage = latePage(async () => (await import('./sagas-page.tsx')).SagasPage)
const messages = lateMessages(
  { en: 'Sagas', zh: 'Saga' },
  async () => (await import('./messages.ts')).sagaMessages,
)

export const section: Section = {
  api: sagas,
  messages,
  icon: <ForkOutlined />,
  group: 'work',
  order: 15,
  pages: {
    '/sagas': SagasPage,
    '/sagas/:saga': SagasPage,
    '/sagas/:saga/:id': latePage(async () => (await import('./saga-page.tsx')).SagaPage),
  },
  Card: () => <CountsCard api={sagas} messages={messages} />,
  applicationPanel: {
    order: 50,
    Panel: latePage(async () => (await import('./sagas-page.tsx')).ApplicationPanel),
  },
}
