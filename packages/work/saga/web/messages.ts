/** The saga messages that the overview needs. The others are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { durableMessages, rewordForConsole } from '@settee/durable/internal/web-messages'
import { stepMessagesInChinese } from '@settee/durable/internal/web-messages'
import { messageCatalog } from '../src/message-catalog.ts'

const catalog = rewordForConsole(messageCatalog, {
  'saga.unrecorded':
    'the step may have taken effect, but the barrier has no record of it; if it took effect, retry its compensation, otherwise skip that',
})

export const sagaMessages = defineMessages(
  {
    ...durableMessages.en,
    nav: 'Sagas',
    'timeline.saga': 'Saga: {status}',
    'incident.failed':
      'Saga "{saga}" ({ids}) has failed: {reason}; handle it manually, and dismiss the report',
    'incident.other':
      'Saga "{saga}" ({ids}) has ended with one of many different problems: {reason}; handle it manually, and dismiss the report',
    'incident.dead':
      'Saga "{saga}" ({ids}) cannot be run by its workers: {reason}; fix the cause, and press "Resume" on its page',
  },
  {
    ...durableMessages.zh,
    nav: 'Saga',
    'timeline.saga': 'Saga {status}',
    'incident.failed': 'Saga“{saga}”（{ids}）已失败：{reason}；请手动处理后忽略该报告',
    'incident.other':
      'Saga“{saga}”（{ids}）因多种不同问题之一而结束：{reason}；请手动处理后忽略该报告',
    'incident.dead':
      '执行器无法运行 Saga“{saga}”（{ids}）：{reason}；请排除原因后在其页面点击“恢复”',
  },
  {
    'incident.troubled': 'Saga“{saga}”（{ids}）受阻：{reason}',
    'incident.undelivered':
      '已提交的信号或取消请求未能送达 Saga“{saga}”：{ids}；请手动处理，然后取消任务“{job}”中对应的触发',
    'incident.unhandledEvent': 'Saga“{saga}”（{ids}）有未使用的事件：{reason}',
    'incident.unserved':
      '没有应用编排 Saga“{saga}”，仍有 {count} 个未结束；请运行该版本直至全部结束',
    'incident.full': '无法启动新的 Saga“{saga}”；请调高 --job.max-open 和 --job.max-open-size',
    'timeline.start': 'Saga 已启动',
    'change.start': '启动了 {saga} {id}',
    'change.signal': '向 {saga} {id} 发送了 {event}',
    'change.forward': '请求推进 {saga} {id}',
    'change.compensate': '请求补偿 {saga} {id}',
    'change.skip': '请求跳过 {saga} {id} 的 {step}',
    'change.dismissReports': '忽略了 {saga} 的报告',
    'change.dismiss': '忽略了 {saga} {id} 未使用的事件或报告',
    'change.dismissEnded': '忽略了已结束的 {saga} 未使用的事件',
    'change.erase': '擦除了 {saga} {id} 的数据',
    'change.abandon': '放弃了 {saga} {id}',
  },
  translateCatalog(catalog, {
    ...stepMessagesInChinese,
    'saga.actionRefused': '操作被拒绝：{error}',
    'saga.ended': 'Saga 已结束',
    'saga.endedWithProblem': 'Saga 已结束（{verdict}），但{error}',
    'saga.noUnusedEvents': 'Saga 没有未使用的事件',
    'saga.notWaitingForEvent': 'Saga 未在步骤“{key}”处等待事件“{event}”，因此事件未被投递',
    'saga.unusedEvents': '没有步骤会处理事件 {names}；请手动处理后忽略',
    'saga.unrecorded':
      '该步骤可能已生效，但屏障中没有记录；若已生效，请重试其补偿，否则请跳过该补偿',
    'saga.compensationRequested': '运维人员请求了补偿',
    'saga.cancelled': '应用取消了该 Saga：{reason}',
    'saga.stepFailed': '步骤“{key}”失败：{error}',
    'saga.stepRetrying': '步骤“{key}”已失败 {attempts} 次，仍在重试：{error}',
    'saga.stepNotRetried': '步骤“{key}”已失败，不再自动重试：{error}',
    'saga.stepMistake': '该 Saga 停在步骤“{key}”，等待修复代码或部署：{error}',
    'saga.noCompensation': '步骤“{key}”可能已生效且没有补偿；请手动撤销后跳过其补偿',
    'saga.cannotCompensate': '步骤“{key}”可能已生效且无法补偿：{error}；请手动撤销后跳过其补偿',
    'saga.pastPivot': '步骤“{key}”已生效或正在运行，无法撤销',
    'saga.alreadyCompensating': 'Saga 正在补偿；步骤“{key}”的补偿名为“{undoKey}”',
    'saga.notAtStep': 'Saga 未在步骤“{key}”处等待，或在该处无法执行“{action}”',
    'saga.nothingToRetry': 'Saga 到达终点时只完成了一部分，且没有可重试的步骤：{error}',
    'saga.stepsChanged':
      'Saga 启动后，版本 {version} 的步骤已被更改；请重新编排原有步骤，并为更改后的步骤使用新版本',
    'saga.timedOut': '已超过 {ms} 毫秒的时限',
    'saga.eventTimedOut': '事件“{event}”未在 {ms} 毫秒内到达',
  }),
)
