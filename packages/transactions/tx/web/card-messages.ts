/** The messages that the console's first page needs. */
import { defineMessages } from '@settee/console/internal/messages'

export const cardTexts = {
  en: {
    nav: 'Transactions',
    'delay.waits': ('{count} transaction waits for {target} since {time} | ' +
      '{count} transactions wait for {target} since {time}') as string,
    'delay.hint': 'They continue automatically when the application responds.',
    'card.active': 'Running',
    'card.retrying': 'Waiting',
    'card.failed': 'Need an operator',
    'card.committed': 'Committed',
    'card.rolledBack': 'Rolled back',
    'card.locks': 'Locked rows',
    'card.lockWaiters': '{count} waits | {count} wait',
    'card.throughput':
      'Now {committed} committed and {rolledBack} rolled back per second; two-minute peak {peak}.',
    'card.perSecond': '{rate}/s',
    'card.lastMinutes': '2 min ago',
    'card.now': 'now',
  },
  zh: {
    nav: '事务',
    'delay.waits': '{count} 个事务自 {time} 起等待 {target}',
    'delay.hint': '对方恢复应答后会自动完成。',
    'card.active': '进行中',
    'card.retrying': '等待中',
    'card.failed': '需运维人员处理',
    'card.committed': '已提交',
    'card.rolledBack': '已回滚',
    'card.locks': '锁定的行',
    'card.lockWaiters': '{count} 个等待者',
    'card.throughput':
      '当前每秒提交 {committed} 个、回滚 {rolledBack} 个；最近两分钟峰值 {peak} 个。',
    'card.perSecond': '{rate}/秒',
    'card.lastMinutes': '2 分钟前',
    'card.now': '现在',
  },
} as const

export const cardMessages = defineMessages(cardTexts.en, cardTexts.zh)
