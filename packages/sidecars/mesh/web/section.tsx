/** The sidecars section of the console: their routes, upstreams, configuration and upgrades. */
import { GatewayOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { mesh } from './api.ts'
import { meshMessages } from './messages.ts'

export const section: Section = {
  api: mesh,
  messages: meshMessages,
  icon: <GatewayOutlined />,
  group: 'traffic',
  order: 52,
  pages: {
    '/mesh': latePage(async () => (await import('./list-page.tsx')).ListPage),
    '/mesh/:name': latePage(async () => (await import('./sidecar-page.tsx')).SidecarPage),
  },
}
