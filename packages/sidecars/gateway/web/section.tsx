/** The gateways section of the console: links to other sites, traffic and refusals. */
import { GlobalOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { gateway } from './api.ts'
import { gatewayMessages } from './messages.ts'

export const section: Section = {
  api: gateway,
  messages: gatewayMessages,
  icon: <GlobalOutlined />,
  group: 'traffic',
  order: 54,
  pages: { '/gateways': latePage(async () => (await import('./gateways-page.tsx')).GatewaysPage) },
}
