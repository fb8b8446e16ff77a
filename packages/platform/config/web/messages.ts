/**
 * The messages for the overview, incidents, timeline and change log. The messages of the settings
 * pages are in `page-messages.ts`.
 */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { configCatalog } from '../src/message-catalog.ts'

export const configMessages = defineMessages(
  {
    nav: 'Settings',
    appliedBy: '{appliedCount} of {instanceCount} applied',
    refusedBy: '{refusedCount} refused',
    rollingOut: 'Rolling out',
    notRunning: 'Not running',
    'incident.takenBack':
      'Version {version} of “{application}” was rolled back automatically: {reason}; publish a corrected version, or choose “Acknowledge”',
    'incident.unproven':
      'Version {version} of “{application}” has not passed the health gate: {reason}; wait, or choose “Roll back”, “Next step” or “Publish to all”',
    'incident.stateLost':
      'Instances of “{application}” have settings that the control plane has lost; choose “Recover from instances”',
  },
  {
    nav: '配置',
    appliedBy: '{appliedCount}/{instanceCount} 已生效',
    refusedBy: '{refusedCount} 个拒绝',
    rollingOut: '灰度中',
    notRunning: '未运行',
    'incident.takenBack':
      '{application} 的版本 {version} 已自动回滚：{reason}；请发布修正后的版本，或点击“确认知悉”',
    'incident.unproven':
      '{application} 的版本 {version} 尚未通过健康检查：{reason}；请等待、回滚或推进灰度',
    'incident.stateLost': '控制面丢失了 {application} 的配置，实例仍保留着；请点击“从实例恢复”',
  },
  {
    'incident.refused': '{application} 的配置被拒绝：{reason}；请修正或回滚',
    'timeline.released': '{by} 发布了版本 {version}',
    'timeline.rollingOut': '{by} 的版本 {version} 正在灰度',
    'timeline.takenBack': '{by} 的版本 {version} 灰度后已回滚',
    'timeline.removed': '{by} 在版本 {version} 将其删除',
    'change.set': '发布 {application} 的配置',
    'change.unset': '清除 {application} 的配置项',
    'change.replace': '覆盖 {application} 的配置',
    'change.rollout': '灰度发布 {application} 的配置',
    'change.advance': '推进 {application} 的灰度',
    'change.abort': '回滚 {application} 的灰度，或确认其自动回滚',
    'change.adopt': '从实例恢复 {application} 的配置',
    'change.forget': '移除应用 {application}',
    'change.revert': '将 {dataId} 回滚到版本 {to}',
    'change.publish': '发布 {dataId}',
    'change.remove': '删除 {dataId}',
  },
  translateCatalog(configCatalog, {
    'config.errorsRose': '错误率从 {baseline}% 升至 {current}%',
    'config.latencyRose': '耗时从 {baseline} 毫秒升至 {current} 毫秒',
    'config.instanceLost': '实例 {id} 收到新版本后失联',
    'config.waitingForInstance': '等待实例 {id}',
    'config.stepMonitored': '正在观察本批次',
    'config.stepHealthy': '本批次健康',
    'config.notApplied': '尚无实例应用新版本',
    'config.tooFewCalls': '仅有 {count} 次调用使用了新版本，需要 {minCalls} 次',
    'config.aborted': '由 {by} 中止',
    'config.refused': '被拒绝：{error}',
    'config.instanceError': '实例 {id}（{ip}）报告：{error}',
    'config.versionConflict':
      '{name} 当前为版本 {version}（由 {by} 发布），而非预期的版本 {expected}；请查看变更后重试',
  }),
)
