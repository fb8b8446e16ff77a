/** The sentences of the page of alerts. */
import { capitalize, defineWords, type Translate } from '@settee/console/words'

const en = {
  nav: 'Alerts',
  hint: 'Rules are checked every ten seconds. What begins or ends is told to each webhook.',
  firing: 'An alert is firing | {count} alerts are firing',
  actions: 'Actions',
  remove: 'Remove',
  'remove.title': 'Remove {name}?',
  silence: 'Silence',
  test: 'Send a test',
  'test.hint': 'Each webhook gets one message with your name.',

  'state.critical': 'Critical',
  'state.warning': 'Warning',
  'state.pending': 'Pending',
  'state.recovered': 'Resolved',
  'state.noData': 'No data any more',
  'state.ruleRemoved': 'Rule removed',
  'state.alert': 'Alert',
  'state.ignore': 'Ignore',

  'list.title': 'Now and lately',
  'list.none': 'Nothing is firing.',
  'list.what': 'Alert',
  'list.state': 'State',
  'list.value': 'Value',
  'list.since': 'Since',
  'list.quieted': 'Held back',

  'webhooks.title': 'Who is told',
  'webhooks.none': 'Nobody would be told: there is no webhook.',
  'webhooks.how':
    'Start the control plane with an address in SETTEE_ALERTS_DINGTALK, _WECOM, _SLACK or _WEBHOOK.',
  'webhooks.failed': 'Failed once | Failed {count} times',
  'webhooks.unused': 'Nothing sent since the start',
  'webhooks.delivered': 'Delivered {time}',
  'webhook.dingtalk': 'DingTalk',
  'webhook.wecom': 'WeCom',
  'webhook.slack': 'Slack',
  'webhook.webhook': 'JSON',

  'quiets.title': 'Quiet times and silences',
  'quiets.none': 'Alerts are told at any hour.',
  'quiets.until': 'Silenced until {time}',
  'quiets.add': 'Add a quiet time',
  'quiets.hint': 'What still fires is told when the quiet ends.',

  'rules.title': 'Rules',
  'rules.rule': 'Rule',
  'rules.series': 'Series',
  'rules.add': 'Add a rule',
  'rules.change': 'Change',
  'rules.hint':
    'A condition compares a metric with a number: settee_tx_locks > 1000, or rate(shop_failed_total[5m]) > 2.',
  'rules.removeHint': 'Its alerts end. You can take this back in the record of changes.',

  'field.name': 'Name',
  'field.condition': 'Condition',
  'field.for': 'For',
  'field.severity': 'Severity',
  'field.missing': 'Without data',
  'field.summary': 'What it means',
  'field.hours': 'Hours',
  'field.days': 'Days on which it begins',
  'field.timeZone': 'Time zone',
  'field.match': 'Alerts with these labels',
  'field.until': 'How long, such as 30m, 2h or 1d',
} as const

const zh = {
  nav: '告警',
  hint: '每十秒检查一次规则，告警触发或结束时通知每个 Webhook。',
  firing: '{count} 条告警正在触发',
  actions: '操作',
  remove: '删除',
  'remove.title': '删除 {name}？',
  silence: '静默',
  test: '发送测试消息',
  'test.hint': '每个 Webhook 都会收到一条带有你名字的消息。',

  'state.critical': '严重',
  'state.warning': '警告',
  'state.pending': '待触发',
  'state.recovered': '已恢复',
  'state.noData': '已无数据',
  'state.ruleRemoved': '规则已删除',
  'state.alert': '告警',
  'state.ignore': '忽略',

  'list.title': '当前与最近',
  'list.none': '没有正在触发的告警。',
  'list.what': '告警',
  'list.state': '状态',
  'list.value': '数值',
  'list.since': '开始于',
  'list.quieted': '已静默',

  'webhooks.title': '通知渠道',
  'webhooks.none': '尚未配置 Webhook，没有人会收到通知。',
  'webhooks.how':
    '启动控制面时，请在 SETTEE_ALERTS_DINGTALK、_WECOM、_SLACK 或 _WEBHOOK 中给出地址。',
  'webhooks.failed': '连续失败 {count} 次',
  'webhooks.unused': '启动后尚未发送',
  'webhooks.delivered': '{time} 已送达',
  'webhook.dingtalk': '钉钉',
  'webhook.wecom': '企业微信',
  'webhook.slack': 'Slack',
  'webhook.webhook': 'JSON',

  'quiets.title': '免打扰时段与静默',
  'quiets.none': '任何时间都会发送通知。',
  'quiets.until': '静默至 {time}',
  'quiets.add': '添加免打扰时段',
  'quiets.hint': '结束时仍在触发的告警会随即通知。',

  'rules.title': '规则',
  'rules.rule': '规则',
  'rules.series': '序列数',
  'rules.add': '添加规则',
  'rules.change': '修改',
  'rules.hint':
    '条件是指标与数字的比较，例如 settee_tx_locks > 1000 或 rate(shop_failed_total[5m]) > 2。',
  'rules.removeHint': '它的告警将随之结束。可以在变更记录中撤销。',

  'field.name': '名称',
  'field.condition': '条件',
  'field.for': '持续',
  'field.severity': '级别',
  'field.missing': '无数据时',
  'field.summary': '说明',
  'field.hours': '时段',
  'field.days': '开始于星期几',
  'field.timeZone': '时区',
  'field.match': '匹配的标签',
  'field.until': '时长，例如 30m、2h 或 1d',
}

export const alertWords = defineWords(en, zh, {
  'need.webhookFails': '告警无法送达 {name}：“{problem}”。请检查 --alerts.{name}，然后发送测试消息',
  'change.set': '设置了规则 {name}',
  'change.remove': '删除了规则 {name}',
  'change.quiet': '设置了免打扰时段 {name}',
  'change.silence': '静默了 {match}',
  'change.unquiet': '结束了 {name} 的静默',
  'change.test': '向每个 Webhook 发送测试消息',
  'said.there is no data for {condition}': '{condition} 没有数据',
  'said.it holds for {count} more': '另有 {count} 个序列满足条件',
  'said.rules cannot be checked: {error}': '无法检查规则：{error}',
  'said.something waits for a person': '有事项等待人工处理',
  'said.a part of the control plane cannot work': '控制面的某个部分无法工作',
  'said.a process cannot do its work': '有进程无法正常工作',
  'said.decided transactions wait for a branch': '已决议的事务在等待分支',
  'said.more than a tenth of the calls fail': '超过一成的调用失败',
  'said.the slowest calls take more than 2 s': '最慢的调用超过 2 秒',
  'said.a process is too busy to answer in time': '进程过于繁忙，无法及时应答',
  'said.the store of traces refuses spans': '链路存储正在拒收 Span',
  'said.metrics are refused, so rules do not see them': '有指标被拒收，规则看不到它们',
})

/** Ours in the language of the reader; what people wrote is not translated. */
export function tellSentence(t: Translate<never>, sentence: string): string {
  // A rule without a summary is told by its condition, in which case matters.
  return /^[a-z]+ [a-z]/.test(sentence) ? capitalize(t.said(sentence)) : sentence
}
