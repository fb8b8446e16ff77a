/** The registry's section of the console. */
import { ApartmentOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { registry } from './api.ts'
import { ServiceCard } from './service-card.tsx'
import { registryMessages } from './messages.ts'

export const section: Section = {
  api: registry,
  messages: registryMessages,
  icon: <ApartmentOutlined />,
  group: 'traffic',
  order: 20,
  pages: {
    '/services': latePage(async () => (await import('./services-page.tsx')).ServicesPage),
    '/services/:dataId': latePage(async () => (await import('./service-page.tsx')).ServicePage),
  },
  Card: ServiceCard,
  applicationPanel: {
    order: 20,
    Panel: latePage(async () => (await import('./application-panel.tsx')).ApplicationPanel),
  },
}
