/** The key-value section of the console: ranges, members, keys and locks. */
import { KeyOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { kv } from './api.ts'
import { kvMessages } from './messages.ts'

export const section: Section = {
  api: kv,
  messages: kvMessages,
  icon: <KeyOutlined />,
  group: 'data',
  order: 56,
  pages: { '/kv': latePage(async () => (await import('./store-page.tsx')).StorePage) },
}
