/** The saga section of the console: status, history and operator actions. */
import { ForkOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { CountsCard } from '@settee/durable/internal/web-card'
import { sagas } from './api.ts'
import { sagaMessages } from './messages.ts'

const SagasPage = latePage(async () => (await import('./sagas-page.tsx')).SagasPage)

export const section: Section = {
  api: sagas,
  messages: sagaMessages,
  icon: <ForkOutlined />,
  group: 'work',
  order: 15,
  pages: {
    '/sagas': SagasPage,
    '/sagas/:saga': SagasPage,
    '/sagas/:saga/:id': latePage(async () => (await import('./saga-page.tsx')).SagaPage),
  },
  Card: () => <CountsCard api={sagas} messages={sagaMessages} />,
  applicationPanel: {
    order: 50,
    Panel: latePage(async () => (await import('./sagas-page.tsx')).ApplicationPanel),
  },
}
