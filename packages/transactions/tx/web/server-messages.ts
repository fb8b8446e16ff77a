/** The Chinese texts of the messages that the coordinator and its clients produce in English. */
import { translateCatalog } from '@settee/console/internal/messages'
import { txMessageCatalog } from '../src/message-catalog.ts'

/** Incidents, changes and timeline events, by kind. */
export const serverMessages = {
  'incident.rollbackStopped':
    '{name} {key} 的回滚已停止：它的行已在事务之外被修改，请选择这些行应保留的值。在此之前它们保持锁定。',
  'incident.moreStopped': '另有 {count} 个更早的事务也已停止，需运维人员处理。',
  'change.retry': '重试 {xid} 中失败的分支',
  'change.erase': '擦除了 {xid} 的原因、错误和语句',
  'change.resolve': '人工了结 {xid} 的分支 {branchId}',
  'incident.orphan':
    '{application} 在 {resourceId} 中有 {count} 处变更失去了事务，请决定撤销或保留。',
  'change.settleOrphan': '{choice}失去事务 {xid} 在 {resourceId} 中的变更',
  'change.repairBranch': '修复 {xid} 的分支 {branchId}：{choice}',
  'choice.undo': '撤销',
  'choice.keep': '保留',
  'choice.before': '相关的行恢复为事务之前的内容',
  'choice.after': '相关的行恢复为事务写入的内容',
  'choice.now': '相关的行保持现状',
  'timeline.begun': '由 {actor} 开始',
  'timeline.branchRegistered': '{actor} 注册分支',
  'timeline.branchRefused': '{actor} 的分支被拒绝',
  'timeline.lockWaited': '{actor} 等待全局锁',
  'timeline.branchReported': '{actor} 上报分支结果',
  'timeline.commitRequested': '{actor} 请求提交',
  'timeline.rollbackRequested': '{actor} 请求回滚',
  'timeline.timedOut': '超时',
  'timeline.branchCommitted': '{actor} 已提交分支',
  'timeline.branchRolledBack': '{actor} 已回滚分支',
  'timeline.branchRetry': '分支失败或未应答，再次尝试',
  'timeline.branchFailed': '{actor} 的分支失败，不再重试',
  'timeline.branchResolved': '分支已人工了结',
  'timeline.resumed': '继续处理',
  'timeline.ended': '结束',
  'timeline.stopped': '停止，等待运维人员决定',
} as const

const rowHeld =
  '{resourceId} 的行 {row} 已被 {application} 的事务 {name}（{xid}）的分支 {branchId} 锁定 {heldMs} 毫秒，修改者：{service}'

export const translatedCatalog = translateCatalog(txMessageCatalog, {
  'tx.timedOut': '未在 {timeoutMs} 毫秒内完成',
  'tx.commitAfterTimeout': '提交晚于超时',
  'tx.phaseOneIncomplete': '{resourceId} 的分支 {branchId} 第一阶段未成功',
  'tx.lockWaited': '等待 {resourceId} 的行 {waitedMs} 毫秒',
  'tx.branchRefused': '{clientId} 在 {resourceId} 中的分支被拒绝，协调器报告：{error}',
  'tx.readRolledBack': '它读取了 {xid} 修改过的行，而该事务已回滚',
  'tx.readUndecided': '它读取了 {xid} 修改过的行，而该事务未能及时结束',
  'tx.readDeadlock': '它读取了 {xid} 修改过的行，而该事务正在等待它的锁',
  'tx.readEachOther':
    '它与另一个事务互相读取了对方的修改；执行 "settee format raise" 后两者可以一起提交',
  'tx.sagaReport': '由 saga 引擎上报',
  'tx.restart': '重启',
  'tx.notConnected': '{application} 未连接（{resourceId}）',
  'tx.onlyOlderClients':
    '{resourceId} 上只有 Java 客户端，它们无法安全地结束该分支；请启动使用 Settee 的 {application} 进程',
  'tx.branchNeedsOperator': '{resourceId} 无法结束分支 {branchId}，需运维人员处理：{error}',
  'tx.rollbackFailed': '回滚失败',
  'tx.commitFailed': '提交失败',
  'tx.retried': '由 {by} 重试',
  'tx.retriedWithNote': '由 {by} 重试：{error}',
  'tx.resolved': '由 {by} 了结：{error}',
  'tx.repaired': '{by} 修复分支 {branchId}，{choice}',
  'tx.repairedWithNote': '{by} 修复分支 {branchId}，{choice}：{error}',
  'tx.unknownTransaction': '没有事务 {xid}',
  'tx.laterBranchFirst': '须先回滚更晚的分支',
  'tx.rollbackNotFailed': '只能修复失败的回滚',
  'tx.choiceImpossible': '撤销日志无法恢复这些值；请手工修正这些行，然后重试或保持现状',
  'tx.resolvedInstead': '该分支已改由运维人员人工了结',
  'tx.outcomeLost': '事务中已没有这次尝试的记录',
  'tx.unknownOrphan': '{xid} 的分支 {branchId} 已不在列表中',
  'tx.orphanUnchanged': '事务 {xid} 在 {resourceId} 中的变更保持原样：{error}',
  'tx.orphanDirty': '相关的行后来已被修改，请保留，或先手工修正',
  'tx.refusal': 'Seata 报告：{error}',
  'tx.explainedRefusal': '{why}。Seata 报告：{error}',
  'tx.rowHeld': rowHeld,
  'tx.rowHeldByRollback': `${rowHeld}；该事务正在回滚`,
  'tx.rowHeldByFailure': `${rowHeld}；该事务已失败`,
  'tx.lockConflict': '无法获取全局锁：{error}。请在持有者结束后重试，或调大 lockWaitMs',
  'tx.lockHeldByFailure': '无法获取全局锁：{error}。须先由运维人员修复或了结持有者',
  'tx.readConflict': '{xid} 无法提交：{error}；请重新运行整个事务',
  'tx.readTableRolledBack': '它读取了 {table} 中被 {xid} 修改过的行，而该事务已回滚',
  'tx.readMaybeRolledBack': '它读取了 {table} 的行，而协调器无法排除这些行的修改已被回滚',
  'tx.gaveWay': '持有者正在等待此本地事务锁定的行：{error}',
  'tx.deadlock': '因死锁无法获取全局锁：{error}',
  'tx.queryFailed': '查询失败',
  'tx.callFailed': '全局事务 {xid} 中的一次调用失败：{error}',
  'tx.clientTimedOut': '事务 {xid} 在提交前已超时，改为回滚：工作耗时超过 {timeoutMs} 毫秒',
  'database.other':
    '通过 {resourceId} 连接到的数据库没有该分支的记录，也无法确认分支曾在其中执行；请启动连接到原数据库的进程；若其修改已因恢复或故障切换而丢失，请人工了结该分支',
  'database.unusable': '该进程没有可写入数据库的连接池：{error}',
  'database.notConnected': '无法连接数据库，将再次尝试。数据库报告：{error}',
  'database.timedOut': '数据库在 {limitMs} 毫秒内没有应答，连接已关闭，将再次尝试该分支',
  'at.rolledBackEarly': '{xid} 的分支 {branchId} 在本地提交前已被回滚',
  'at.branchNotUndone':
    '无法撤销该分支，数据库报告：{error}。请消除原因后重试，或选择这些行应保留的值',
  'at.statementNotUndone':
    '无法撤销对 {table} 的 {sqlType}：{error}。请消除原因后重试，或选择这些行应保留的值',
  'at.rowsChanged': '相关的行后来已被修改',
  'at.rowsChangedAgain': '这些行再次被修改，因此没有写入任何内容；请查看新的值后重新决定',
  'at.tableChanged': '表已被删除或修改',
  'at.rowsReferenced': '{table} 中已有行引用这些行',
  'at.parentMissing': '这些行所引用的 {table} 中的行已不存在',
  'at.valueAssigned': '触发器覆盖了 {column} 恢复后的值',
  'at.keyAssigned': '触发器更改了被恢复行的键',
  'at.uniqueValueTaken': '另一行已占用其唯一值',
  'xa.committedOutside':
    '{xid} 的分支 {branchId} 应当回滚，但凭证行表明它已被提交。请手工撤销其变更',
  'xa.rolledBackOutside':
    '{xid} 的分支 {branchId} 应当提交，但既未预备也没有凭证行（凭证保留 {proofDays} 天）：已被回滚，或被数据库丢失。请手工补做其变更',
  'xa.outcomeUnknown':
    '{xid} 的分支 {branchId} 不在预备状态，其客户端也不写凭证：它可能已提交、已回滚或从未预备。请核实其变更是否存在',
})
