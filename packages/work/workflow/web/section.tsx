/** The workflow section of the console. Its contract and its messages load with its pages. */
import { RetweetOutlined } from '@ant-design/icons'
import { lateMessages, latePage, type Section } from '@settee/console/internal/web'
import { cardApiOf, CountsCard } from '@settee/durable/internal/web-card'

const api = cardApiOf('workflow')
const loadList = () => import('./workflows-page.tsx')
const messages = lateMessages(
  { en: 'Workflows', zh: '工作流' },
  async () => (await loadList()).kind.messages,
)
const WorkflowsPage = latePage(async () => (await loadList()).WorkflowsPage)

export const section: Section = {
  api,
  messages,
  icon: <RetweetOutlined />,
  group: 'work',
  order: 16,
  pages: {
    '/workflows': WorkflowsPage,
    '/workflows/:workflow': WorkflowsPage,
    '/workflows/:workflow/:id': latePage(
      async () => (await import('./workflow-page.tsx')).WorkflowPage,
    ),
  },
  Card: () => <CountsCard api={api} messages={messages} />,
  applicationPanel: { order: 55, Panel: latePage(async () => (await loadList()).ApplicationPanel) },
}
