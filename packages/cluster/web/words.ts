/** The sentences of nodes that the first page needs; the others are in `page-words.ts`. */
import { defineWords } from '@settee/console/words'

export const clusterWords = defineWords(
  { nav: 'Nodes' },
  { nav: '节点' },
  {
    'need.lost': '节点 {address} 已失联；请重新启动或将其移除',
    'need.unreachable': '节点 {address} 在运行但无法连接；请检查 --cluster.advertise 和防火墙',
    'need.troubled': '节点 {address} 无法接管：{problem}',
    'need.versions': '节点 {address} 的版本为 {version}，主节点为 {own}；请完成升级',
    'need.checkpoint': '检查点失败，日志持续增长：{problem}',
    'need.takeover': '新的主节点尚未启动 {part}；请查看其日志',
    'need.unflushed': '数据库断电时可能丢失决定；请修改 {setting}',
    'need.asynchronous': '备库提升时可能丢失决定；请修改 {setting}',
    'change.stepDown': '要求主节点让位',
    'change.forget': '移除了节点 {address}',
  },
)
