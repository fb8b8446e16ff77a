/** The messages of incidents, changes and timelines. Those of the pages are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { defineMessageCatalog } from '@settee/kit/internal/messages'
import { cardTexts } from './card-messages.ts'
import { serverMessages, translatedCatalog } from './server-messages.ts'
import { statusLabels } from '../src/labels.ts'

const en = {
  ...cardTexts.en,
  'actor.coordinator': 'the coordinator',
  'actor.unknown': 'an unknown client',
  // The server's messages of these incidents name commands.
  'incident.commitStopped':
    'The commit of {name} {key} has stopped at {resourceId} of {application}: {reason}. Its page shows how to continue.',
  'incident.rollbackFailed':
    'The rollback of {name} {key} has stopped at {resourceId} of {application}: {reason}. Its page shows how to continue.',
  'incident.commitStuck':
    'The commit of {name} {key} is stuck at {resourceId} of {application}: {reason}. On its page, use "Retry now" or "Resolve".',
  'incident.rollbackStuck':
    'The rollback of {name} {key} is stuck at {resourceId} of {application}: {reason}. On its page, use "Retry now" or "Resolve".',
  'incident.moreStuck':
    '{count} more transaction is stuck at {resourceId}. | {count} more transactions are stuck at {resourceId}.' as string,
  ...statusLabels,
} as const

const zh = {
  ...cardTexts.zh,
  'actor.coordinator': '协调器',
  'actor.unknown': '未知客户端',
  'incident.commitStopped':
    '{name} {key} 的提交已停止在 {application} 的 {resourceId}：{reason}。请在它的页面上继续处理。',
  'incident.rollbackFailed':
    '{name} {key} 的回滚已停止在 {application} 的 {resourceId}：{reason}。请在它的页面上继续处理。',
  'incident.commitStuck':
    '{name} {key} 的提交卡在分支 {branchId}（{application} 的 {resourceId}）：{reason}。请重试或人工了结。',
  'incident.rollbackStuck':
    '{name} {key} 的回滚卡在分支 {branchId}（{application} 的 {resourceId}）：{reason}。请重试或人工了结。',
  'incident.moreStuck': '另有 {count} 个事务卡在 {resourceId}。',
  'status.UnKnown': '未知',
  'status.Begin': '进行中',
  'status.Committing': '提交中',
  'status.CommitRetrying': '提交重试中',
  'status.Rollbacking': '回滚中',
  'status.RollbackRetrying': '回滚重试中',
  'status.TimeoutRollbacking': '超时回滚中',
  'status.TimeoutRollbackRetrying': '超时回滚重试中',
  'status.AsyncCommitting': '已提交，清理中',
  'status.Committed': '已提交',
  'status.CommitFailed': '提交失败',
  'status.Rollbacked': '已回滚',
  'status.RollbackFailed': '回滚失败',
  'status.TimeoutRollbacked': '超时已回滚',
  'status.TimeoutRollbackFailed': '超时回滚失败',
  'status.Finished': '已结束',
  'status.CommitRetryTimeout': '提交重试超时',
  'status.RollbackRetryTimeout': '回滚重试超时',
  'status.Deleting': '删除中',
  'status.StopCommitOrCommitRetry': '提交被运维人员停止',
  'status.StopRollbackOrRollbackRetry': '回滚被运维人员停止',
  'branchStatus.Unknown': '未知',
  'branchStatus.Registered': '已注册',
  'branchStatus.PhaseOne_Done': '本地已完成',
  'branchStatus.PhaseOne_Failed': '本地失败',
  'branchStatus.PhaseOne_Timeout': '本地超时',
  'branchStatus.PhaseTwo_Committed': '已提交',
  'branchStatus.PhaseTwo_CommitFailed_Retryable': '提交重试中',
  'branchStatus.PhaseTwo_CommitFailed_Unretryable': '提交失败',
  'branchStatus.PhaseTwo_Rollbacked': '已回滚',
  'branchStatus.PhaseTwo_RollbackFailed_Retryable': '回滚重试中',
  'branchStatus.PhaseTwo_RollbackFailed_Unretryable': '回滚失败',
  'branchStatus.PhaseTwo_CommitFailed_XAER_NOTA_Retryable': '提交重试中，XA 标识未知',
  'branchStatus.PhaseTwo_RollbackFailed_XAER_NOTA_Retryable': '回滚重试中，XA 标识未知',
  'branchStatus.PhaseOne_RDONLY': '只读',
  'branchStatus.STOP_RETRY': '已人工了结',
}

/** If a resource manager gives no reason, the name of the status that it reports is the reason. */
const statuses = Object.entries(zh).filter(([key]) => key.startsWith('branchStatus.'))
const statusCatalog = defineMessageCatalog(
  Object.fromEntries(statuses.map(([key]) => [key, { text: key.slice('branchStatus.'.length) }])),
)

export const txMessages = defineMessages(
  en,
  zh,
  serverMessages,
  translatedCatalog,
  translateCatalog(statusCatalog, Object.fromEntries(statuses)),
)
