/** The runtimes section of the console: their components, subscriptions and functions. */
import { FunctionOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { runtime } from './api.ts'
import { runtimeMessages } from './messages.ts'

export const section: Section = {
  api: runtime,
  messages: runtimeMessages,
  icon: <FunctionOutlined />,
  group: 'traffic',
  order: 53,
  pages: { '/runtime': latePage(async () => (await import('./list-page.tsx')).ListPage) },
}
