/** The job messages that the overview needs. */
import { defineMessages } from '@settee/console/internal/messages'
import { statusLabels } from '../src/statuses.ts'

export const cardTexts = {
  en: {
    nav: 'Jobs',
    workers: 'Workers',
    amiss: 'With problems',
    isLate: 'Job "{job}" is {duration} late',
    ...statusLabels,
  },
  zh: {
    nav: '任务',
    workers: '执行器',
    amiss: '异常',
    isLate: '任务“{job}”已延误 {duration}',
    dead: '最终失败',
    blocked: '受阻',
    late: '延误',
    retrying: '重试中',
    long: '运行过久',
    missed: '已错过',
    recovered: '重试后成功',
    wasLong: '耗时过长',
    wasLate: '延误后完成',
    skipped: '已跳过',
    stopping: '停止中',
    running: '运行中',
    paused: '已暂停',
    waiting: '等待中',
    replaced: '被覆盖',
    cancelled: '已取消',
    succeeded: '成功',
    deferred: '未到时间',
    idle: '空闲',
  },
} as const

export const cardMessages = defineMessages(cardTexts.en, cardTexts.zh)
