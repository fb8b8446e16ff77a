/**
 * The messages that the console's first page needs. The other messages are in `page-messages.ts`.
 */
import { defineMessages } from '@settee/console/internal/messages'
import { kindLabels } from '../src/labels.ts'

export const guardMessages = defineMessages(
  {
    nav: 'Rate limits',
    resources: 'Resources',
    ruleRefuses: '{kind} refuses',
    ruleWouldRefuse: '{kind} would refuse',
    refusing: 'Refusing',
    open: 'Open breakers',
    ...kindLabels,
  },
  {
    nav: '限流',
    resources: '资源',
    ruleRefuses: '{kind}：拒绝',
    ruleWouldRefuse: '{kind}：本应拒绝',
    refusing: '正在拒绝',
    open: '已熔断',
    'kind.flow': '流控',
    'kind.degrade': '熔断',
    'kind.param-flow': '热点参数',
    'kind.system': '系统保护',
    'kind.adaptive': '自适应限流',
  },
  {
    'incident.unmatchedRule': '{application} 中没有资源 {resource}，针对它的规则不起作用',
    'incident.misnamedRule':
      '{application} 中没有资源 {resource}，针对它的规则不起作用；是否应为 {nearest}？',
    'incident.openBreaker': '{application} 中 {resource} 持续熔断；请修复其依赖，或修改规则',
  },
)
