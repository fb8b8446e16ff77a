/**
 * The traces section of the console: the list, a single trace, the service map and each service.
 */
import { NodeIndexOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { observe } from './api.ts'
import { CallCard } from './call-card.tsx'
import { observeMessages } from './messages.ts'

export const section: Section = {
  api: observe,
  messages: observeMessages,
  icon: <NodeIndexOutlined />,
  group: 'traffic',
  order: 30,
  pages: {
    '/traces': latePage(async () => (await import('./traces-page.tsx')).TracesPage),
    '/traces/:traceId': latePage(async () => (await import('./trace-page.tsx')).TracePage),
    '/statements': latePage(async () => (await import('./statements-page.tsx')).StatementsPage),
    '/map': latePage(async () => (await import('./map-page.tsx')).MapPage),
    '/map/:service': latePage(async () => (await import('./service-page.tsx')).ServicePage),
  },
  Card: CallCard,
  applicationPanel: {
    order: 10,
    Panel: latePage(async () => (await import('./application-panel.tsx')).ApplicationPanel),
  },
}
