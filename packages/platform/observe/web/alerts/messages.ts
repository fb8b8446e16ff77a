/** The messages that the overview needs for alerts. The rest are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { observeCatalog } from '../../src/message-catalog.ts'

export const alertMessages = defineMessages(
  {
    nav: 'Alerts',
    firing: 'An alert is firing | {count} alerts are firing',
    'state.critical': 'Critical',
    'state.warning': 'Warning',
    'state.pending': 'Pending',
    'state.recovered': 'Resolved',
    'state.noData': 'No data',
    'state.ruleRemoved': 'Rule removed',
    'state.alert': 'Alert',
    'state.ignore': 'Ignore',
    'list.none': 'No alerts are firing.',
    'webhooks.none': 'No webhook is configured, so no notifications are sent.',
  },
  {
    nav: '告警',
    firing: '{count} 条告警正在触发',
    'state.critical': '严重',
    'state.warning': '警告',
    'state.pending': '待触发',
    'state.recovered': '已恢复',
    'state.noData': '无数据',
    'state.ruleRemoved': '规则已删除',
    'state.alert': '告警',
    'state.ignore': '忽略',
    'list.none': '没有正在触发的告警。',
    'webhooks.none': '尚未配置 Webhook，不会发送任何通知。',
  },
  {
    'incident.webhookFails':
      '告警无法送达 {name}：“{problem}”。请检查 --alerts.{name}，然后发送测试消息',
    'change.set': '设置了规则“{name}”',
    'change.remove': '删除了规则“{name}”',
    'change.quiet': '设置了周期性屏蔽“{name}”',
    'change.silence': '静默了“{match}”',
    'change.unquiet': '删除了屏蔽“{name}”',
    'change.test': '向每个 Webhook 发送了测试消息',
  },
  translateCatalog(observeCatalog, {
    'alerts.noData': '没有数据：{condition}',
    'alerts.moreSeries': '另有 {count} 个序列满足条件',
    'alerts.rulesUnchecked': '无法检查规则：{error}',
    'alerts.incidentsUnreadable': '无法读取模块“{module}”的待处理事件：{error}',
    'rule.incident': '有待处理事件需要运维人员处理',
    'rule.controlPlane': '控制面的某个模块无法工作',
    'rule.notReady': '有进程未就绪',
    'rule.phaseTwoWaits': '已决议的事务正在等待分支提交或回滚',
    'rule.callsFail': '超过 10% 的调用失败',
    'rule.callsSlow': '调用的 p99 延迟超过 2 秒',
    'rule.eventLoopLate': '有进程的事件循环延迟 p99 超过 0.5 秒',
    'rule.spansRefused': '链路存储过载，正在拒收 Span',
    'rule.metricsRefused': '部分指标被拒收，告警规则无法评估它们',
  }),
)
