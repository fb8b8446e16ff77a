/** The messages of the navigation. Those of the page are in `page-messages.ts`. */
import { defineMessages } from '@settee/console/internal/messages'

export const kvMessages = defineMessages(
  { nav: 'Key-value store' },
  { nav: '键值存储' },
  {
    'incident.kvFilling':
      '键值存储的分区 {range} 已用 {percent} %，用满后将拒绝新的键、租约和锁；请删除键，或在每个节点上调高 --kv.max-range-size',
    'incident.kvUnreadable': '无法读取键值存储：{problem}；请检查其节点和 --kv.url',
    'incident.kvProblem': '键值存储的分区 {range} 在此节点上出现问题：{problem}',
    'incident.kvHeap':
      '键值存储的数据最多需要 {neededMiB} MiB，而此节点的堆为 {heapMiB} MiB；请删除键，或在 NODE_OPTIONS 中调高 --max-old-space-size',
  },
)
