/** The API of partitions, and the Chinese texts of its entries in the change log. */
import { defineMessages } from '@settee/console/internal/messages'
import { partitionApi } from '../src/partitions/api.ts'

export const partitions = { module: 'partition', contract: partitionApi } as const

const messages = defineMessages(
  {},
  {},
  {
    'change.grow': '将分区数设为 {count}',
    'change.drain': '排空了节点 {address}',
    'change.resume': '恢复了节点 {address}',
  },
)

export const partitionModule = { api: partitions, messages }
