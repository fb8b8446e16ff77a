/** The shared messages that the overview needs. The others are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import type { MessageCatalog } from '@settee/kit/internal/messages'
import { statusLabels } from '../src/labels.ts'
import { stepMessages } from '../src/message-catalog.ts'

export const stepMessagesInChinese = {
  'saga.eventDismissed': '运维人员已忽略该事件',
  'saga.eventKept': '该事件保留在历史中，但不会被使用：{error}',
  'saga.invalidEvent': '事件“{event}”的数据无效：{problem}',
  'saga.undecided':
    '全局事务“{name}”（{xid}）的结果未知；若未提交，请重试该步骤，否则请手动完成该步骤的其余工作并跳过它',
  'saga.undecidedBeforeUndo':
    '全局事务“{name}”（{xid}）的结果未知；若已提交，请重试该补偿，否则请跳过它',
  'saga.callNotSent':
    '该步骤在发出对 {method} 的调用之前就已失败，其补偿可能会撤销从未发生的操作；若该步骤有其他效果，请重试该补偿，否则跳过它',
  'saga.callDeclined':
    '{method} 拒绝了该步骤的调用，其补偿可能会撤销从未发生的操作；若该步骤有效果，请重试该补偿，否则跳过它，并把错误码列入该步骤的 refusesOn',
  'saga.partlyDone':
    '对 {method} 的一次调用被拒绝或从未发出，但该步骤的其他操作可能已生效；若该补偿只撤销已发生的操作，请重试它，否则请手动撤销这些操作后再跳过它。为每次调用使用单独的步骤，Settee 就能准确补偿已发生的操作',
  'saga.callUnconfirmed':
    '该步骤对 {method} 的调用没有成功，不能确定是否已生效；请向提供方核实，若已生效请重试该补偿，否则跳过它',
  'saga.notCommitted':
    '该步骤有一个事务未提交，其补偿可能会撤销从未发生的操作；若该步骤有其他效果，请重试该补偿，否则跳过它；读取 step.committedTransactions 的补偿不会等待',
  'saga.noCallSent':
    '该步骤在发出任何调用之前就已失败，对 {method} 的调用可能会撤销从未发生的操作；若该步骤有其他效果，请重试该补偿，否则跳过它',
  'saga.loopWithoutKey':
    '该步骤可能为多个条目运行没有 key 的事务“{name}”，重复执行时无法得知哪些条目已提交；请向 tx.run 传入 key，若每次尝试的条目及顺序都相同可传入 isOrderFixed: true，或手动完成并跳过该步骤',
  'saga.resumedWithoutKey':
    '此步骤从已报告的进度继续，无法确定哪些事务“{name}”已提交；请为每个 tx.run 指定各自的 key，或手动完成该步骤后跳过',
  'saga.keysAdded':
    '先前的尝试提交过没有 key 的事务“{name}”；若该步骤会自行略过已完成的条目，请重试，否则请手动完成并跳过它',
  'saga.resultConverted':
    '重复执行的步骤得到的事务“{name}”的结果是不带方法的普通数据，随后失败：{error}',
  'saga.transactionsUnrecorded':
    '先前的尝试运行的全局事务过多，无法全部记录；若它们可以再次运行，请重试该步骤，否则请手动完成并跳过它',
}

export const durableMessages = defineMessages(
  {
    open: 'Open',
    stuck: 'Stuck',
    reported: 'Unhandled failures',
    ...statusLabels,
  },
  {
    open: '未结束',
    stuck: '受阻',
    reported: '未处理的失败',
    'status.dead': '无法运行',
    'status.troubled': '受阻',
    'status.queued': '等待执行器',
    'status.paused': '已暂停',
    'status.running': '运行中',
    'status.resting': '等待中',
    'status.compensating': '补偿中',
    'status.unreadable': '无法读取',
    'status.succeeded': '成功',
    'status.compensated': '已补偿',
    'status.failed': '失败',
    'status.abandoned': '已放弃',
    'status.unknown': '结果未知',
    'status.skipped': '已跳过',
  },
  {
    'timeline.step': '步骤 {step}：{status}',
  },
  translateCatalog(stepMessages, stepMessagesInChinese),
)

/** Returns the catalog with English texts that name the console's controls instead of commands. */
export function rewordForConsole<Catalog extends Pick<MessageCatalog, 'definitions'>>(
  catalog: Catalog,
  texts: Partial<Record<keyof Catalog['definitions'], string>>,
): Catalog {
  const reworded = Object.entries(texts).map(([code, text]) => [code, { text }] as const)
  return { ...catalog, definitions: { ...catalog.definitions, ...Object.fromEntries(reworded) } }
}
