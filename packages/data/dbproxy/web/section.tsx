/** The console's section for sharding. */
import { DatabaseOutlined } from '@ant-design/icons'
import { latePage, type Section } from '@settee/console/internal/web'
import { sharding } from './api.ts'
import { shardingMessages } from './messages.ts'

export const section: Section = {
  api: sharding,
  messages: shardingMessages,
  icon: <DatabaseOutlined />,
  group: 'data',
  order: 55,
  pages: { '/shards': latePage(async () => (await import('./shards-page.tsx')).ShardsPage) },
  Card: () => null,
}
