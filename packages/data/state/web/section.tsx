/** The console's section for the state, locks and sequences that the control plane stores. */
import { HddOutlined } from '@ant-design/icons'
import { lateMessages, latePage, type Section } from '@settee/console/internal/web'
import { state } from './api.ts'

export const section: Section = {
  api: state,
  messages: lateMessages(
    { en: 'State and locks', zh: '状态与锁' },
    async () => (await import('./messages.ts')).stateMessages,
  ),
  icon: <HddOutlined />,
  group: 'data',
  order: 54,
  pages: { '/state': latePage(async () => (await import('./state-page.tsx')).StatePage) },
}
