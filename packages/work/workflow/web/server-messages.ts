/** The console's wording of the control plane's incidents, changes and messages about workflows. */
import { translateCatalog } from '@settee/console/internal/messages'
import { rewordForConsole } from '@settee/durable/internal/web-messages'
import { messageCatalog } from '../src/message-catalog.ts'

const subject = 'Workflow "{workflow}" ({ids})'
const remedy = 'handle it manually, and dismiss the report'

/** The other incidents name no command. */
export const incidentsInEnglish = {
  'incident.failed': `${subject} has failed: {reason}; retry it, or ${remedy}`,
  'incident.cleanUp': `${subject} has failed to clean up: {reason}; ${remedy}`,
  'incident.unreadError': `${subject} has ignored an error: {reason}; ${remedy}`,
  'incident.leftEffect': `${subject} may have left an effect behind: {reason}; ${remedy}`,
  'incident.unusedEvent': `${subject} has left an event unused in an earlier run; ${remedy}`,
  'incident.missedTime': `${subject} was not started by its schedule: {reason}; ${remedy}`,
  'incident.other': `${subject} has ended with one of many different problems: {reason}; ${remedy}`,
  'incident.dead': `${subject} cannot be run by its workers: {reason}; fix the cause, and press "Resume" on its page`,
}

export const serverMessagesInChinese = {
  'incident.failed': '工作流“{workflow}”（{ids}）已失败：{reason}；请重试，或手动处理后忽略该报告',
  'incident.cleanUp': '工作流“{workflow}”（{ids}）清理失败：{reason}；请手动处理后忽略该报告',
  'incident.unreadError':
    '工作流“{workflow}”（{ids}）忽略了一个错误：{reason}；请手动处理后忽略该报告',
  'incident.leftEffect':
    '工作流“{workflow}”（{ids}）可能留下了未撤销的效果：{reason}；请手动处理后忽略该报告',
  'incident.unusedEvent':
    '工作流“{workflow}”（{ids}）较早的一次运行留下了未处理的事件；请手动处理后忽略该报告',
  'incident.missedTime':
    '工作流“{workflow}”（{ids}）未按计划启动：{reason}；请手动处理后忽略该报告',
  'incident.other':
    '工作流“{workflow}”（{ids}）因多种不同问题之一而结束：{reason}；请手动处理后忽略该报告',
  'incident.unnoticed': '工作流“{workflow}”（{ids}）仍在运行，但需要检查：{reason}',
  'incident.troubled': '工作流“{workflow}”（{ids}）受阻：{reason}',
  'incident.mismatch': '工作流“{workflow}”（{ids}）与已部署的代码不匹配：{reason}',
  'incident.bug': '工作流“{workflow}”（{ids}）的代码有缺陷：{reason}',
  'incident.compensation': '工作流“{workflow}”（{ids}）无法完成补偿：{reason}',
  'incident.afterPivot': '工作流“{workflow}”（{ids}）在关键点或其后受阻：{reason}',
  'incident.undelivered':
    '已提交的信号或取消请求未能送达工作流“{workflow}”：{ids}；请手动处理，然后取消任务“{job}”中对应的触发',
  'incident.unhandledEvent': '工作流“{workflow}”（{ids}）有未使用的事件：{reason}',
  'incident.dead':
    '执行器无法运行工作流“{workflow}”（{ids}）：{reason}；请排除原因后在其页面点击“恢复”',
  'incident.unserved':
    '没有应用编排工作流“{workflow}”，仍有 {count} 个未结束；请运行该版本直至全部结束',
  'incident.full':
    '无法启动新的工作流“{workflow}”；请调高 --job.max-open 或 --job.max-history-size',
  'timeline.start': '工作流已启动',
  'change.start': '启动了 {workflow} {id}',
  'change.signal': '向 {workflow} {id} 发送了 {event}',
  'change.withdraw': '撤回了发给 {workflow} {id} 的事件 {event}',
  'change.cancel': '请求取消 {workflow} {id}',
  'change.erase': '擦除了 {workflow} {id} 的数据',
  'change.terminate': '终止了 {workflow} {id}，未执行清理',
  'change.retry': '请求重试 {workflow} {id}',
  'change.skip': '请求跳过 {workflow} {id} 的 {step}',
  'change.dismissReports': '忽略了 {workflow} 的报告',
  'change.dismiss': '忽略了 {workflow} {id} 未使用的事件或报告',
  'change.bulk': '对多个工作流执行了批量操作：{action}',
}

const reworded = rewordForConsole(messageCatalog, {
  'workflow.unrecorded':
    'the step may have taken effect, but the barrier has no record of it; if it took effect, retry "{key}" to undo it, otherwise skip it',
  'workflow.childPivot':
    'nothing was compensated, because "{key}" has passed a pivot; retry the workflow to go forward, or choose "Compensate anyway"',
  'workflow.needsConsent': '{error}; if that does no harm, tick the box that accepts this risk',
  'workflow.needsJudgement':
    'find out first whether the step has taken effect; then skip "{key}", or retry that step on the page of the workflow',
  'workflow.dismissed':
    'its report was dismissed, so its work may have been done manually; to run it anyway, confirm that on its page',
  'workflow.similarEvent': 'it waits for event "{awaited}", not "{event}"',
})

export const catalog = translateCatalog(reworded, {
  'workflow.lostCompensation':
    '步骤“{key}”可能已生效，但代码中已没有它的补偿；请重新部署该补偿，或手动撤销后跳过“{undoKey}”',
  'workflow.held.final':
    "“{key}”可能已生效且无法撤销，因此更早步骤的补偿在等待；跳过“{undoKey}”可继续补偿，重试工作流可向前执行，也可以终止它。如果该步骤可以保留，请加上 kind: 'query' 或 keep: true 后部署",
  'workflow.held.lost':
    '“{key}”已成功，但没有留下补偿所需的历史；请手动撤销后跳过“{undoKey}”，如果它可以保留，请加上 keep: true 后部署',
  'workflow.held.rounds':
    '“{key}”在休眠或等待之后重复执行过，补偿会连同之前的轮次一起撤销；要保留它们，请在每轮之后加上 flow.settle() 再部署；要撤销它们，请重试“{undoKey}”或加上 keep: false 后部署',
  'workflow.held.handled':
    '函数已对失败做出处理，可能已自行撤销“{key}”；如果是这样，请跳过“{undoKey}”或加上 keep: true 后部署，否则请重试“{undoKey}”或加上 keep: false 后部署',
  'workflow.undoRunFailed': '撤销运行没有补偿该子工作流：{error}',
  'workflow.revoked': '这次运行用于撤销子工作流，因为其父工作流已失败或已停止它',
  'workflow.undoneBeforeAnswer':
    '“{key}”已被撤销，且它开始后已有请求得到应答，因此不能再次运行；请启动新的工作流',
  'workflow.riskOfRepeat': '重试会再次运行这些已成功的操作：{names}',
  'workflow.riskOfRelative':
    '工作流“{name}”（ID 为“{id}”）也已被重试，子工作流的工作会做两遍；其中已成功的操作有：{names}',
  'workflow.limitRefused': '步骤“{key}”无法使用限额“{limit}”：{error}',
  'workflow.unusedEvents': '没有步骤会处理事件 {names}；请手动处理后忽略',
  'workflow.earlierUndone': '更早开始的“{key}”已被撤销；请从更早的步骤重试',
  'workflow.noHandler': '请求“{name}”没有处理函数；请部署能处理它的代码，或忽略它',
  'workflow.idleHandler':
    '请求“{name}”的处理函数可能永远等不到结果；它只能等待 `flow`，且等待的条件不能依赖已结束的函数或排在它后面的请求',
  'workflow.shutOut':
    '请求“{name}”未被处理，因为工作流函数已结束，正在等待运行中的处理函数；请在没有处理函数等待时再结束',
  'workflow.answeredSince': '此后已有请求得到应答或产生效果，重试无法将其撤回',
  'workflow.cancelling': '工作流正在取消',
  'workflow.continues': '工作流已续接到下一代',
  'workflow.compensationOpen': '步骤“{key}”的补偿尚未结束',
  'workflow.cancellationOpen': '“{key}”的取消尚未结束',
  'workflow.pivotMayHaveEffect': '步骤“{key}”可能已生效，且无法撤销',
  'workflow.bug':
    '{error}；请部署修复以恢复工作流，或将其取消。如需有意让工作流失败，请使用 throw refuse(reason)',
  'workflow.bugAfterPivot': '{error}；工作流已越过关键点，请部署修复以恢复工作流',
  'workflow.failedAfterPivot':
    '工作流已失败，但步骤“{key}”可能已生效且无法撤销；请从某个步骤重试，或部署能处理该错误的代码：{error}',
  'workflow.childPivot':
    '“{key}”已越过关键点，因此未执行任何补偿；请重试工作流以继续，或选择“仍然补偿”',
  'workflow.childPivotReached':
    '在其后代“{name}”（ID“{id}”）中，关键点“{key}”已生效或正在运行，无法撤销',
  'workflow.riskOfReaction':
    '“{key}”在失败之后开始，并且可能已生效；重试不会撤销它，且可能把它的键用于其他工作',
  'workflow.riskOfScope': '“{key}”曾中止一些步骤；重试会再次运行它们，工作流可能因此走上另一条路径',
  'workflow.riskOfChild': '“{key}”可能留有未补偿的效果；重试会以新的幂等键再次运行它的所有步骤',
  'workflow.riskOfInterruption': '“{key}”曾被中断，可能已经生效；重试会再次运行它',
  'workflow.needsConsent': '{error}；如果这没有危害，请勾选接受该风险的选项',
  'workflow.notAwaited': '函数未等待“{key}”就继续执行了；请加上 await',
  'workflow.cleanUp': '清理失败：{error}',
  'workflow.unreadError': '函数缺少 await，因此未发现一个失败：{error}',
  'workflow.leftEffect': '函数已不再等待“{key}”，但它已生效',
  'workflow.leftInDoubt': '“{key}”的结果未知，且未被补偿',
  'workflow.leftEvent': '函数已不再等待“{key}”，但它已消费了一个事件',
  'workflow.alsoCheck': '{error}；请同时检查这些操作：{names}',
  'workflow.stepMistake': '步骤“{key}”正在等待代码或部署的修复：{error}',
  'workflow.mismatch': '{error}；请重新部署之前的代码，并用 flow.patched() 或新版本进行修改',
  'workflow.stepRetrying': '步骤“{key}”已失败，仍在重试：{error}',
  'workflow.stepNotRetried': '步骤“{key}”已失败，不再自动重试：{error}',
  'workflow.actionRefused': '操作被拒绝：{error}',
  'workflow.ended': '工作流已结束（{status}）',
  'workflow.hasReturned': '它的函数已经返回',
  'workflow.wasTerminated': '运维人员已将其终止',
  'workflow.pivotReached': '关键点“{key}”已生效或正在运行，无法撤销',
  'workflow.endedWithProblem': '工作流已结束（{status}），但{error}',
  'workflow.noUnusedEvents': '工作流没有未使用的事件',
  'workflow.scopeTimedOut': '“{key}”超过了 {ms} 毫秒的时间限制',
  'workflow.interrupted': '步骤运行期间进程已退出',
  'workflow.timedOut': '已超过时间限制',
  'workflow.overdue':
    '已超过时间限制，但关键点“{key}”无法撤销；请协助其结束，或忽略此事件以解除限制',
  'workflow.dismissed': '它的报告已被忽略，相关工作可能已手动完成；如仍要运行，请在其页面确认',
  'workflow.similarEvent': '它等待的是事件“{awaited}”，而不是“{event}”',
  'workflow.notWaitingForEvent': '它未在“{key}”处等待事件“{event}”',
  'workflow.notWithdrawable':
    '没有运维人员发送的事件“{event}”仍未被读取，或在后续步骤开始前使代码出错',
  'workflow.eventWithdrawn': '运维人员已撤回该事件',
  'workflow.superseded': '该 ID 已有更晚的运行',
  'workflow.externalNoRewind': 'Dapr 工作流不能从已结束的步骤重新运行',
  'workflow.externalRetry':
    '除非 Dapr 工作流已失败或因代码错误而等待，否则只能重试已运行一小时仍无结果的活动',
  'workflow.externalRelatives':
    '有父工作流、或在子工作流或其他应用处失败的 Dapr 工作流不能重试；请重新启动它',
  'workflow.incomplete': '它的历史已不再完整保存',
  'workflow.needsStep': '它不是因某个步骤而停止的；请选择要从哪个步骤重试',
  'workflow.unrecorded':
    '该步骤可能已生效，但屏障中没有记录；若已生效，请重试“{key}”以撤销，否则请跳过它',
  'workflow.erased': '运维人员已擦除它的历史',
  'workflow.lostRow': '触发 {firing} 在等待工作表中的行缺失或已损坏；请查看待处理事件',
  'workflow.needsJudgement':
    '请先核实该步骤是否已生效，再跳过“{key}”，或在该工作流的页面重试此步骤',
  'workflow.noSuchStep': '它没有步骤“{key}”',
  'workflow.ambiguousStep': '步骤“{key}”执行过多次；请用 # 加上序号',
  'workflow.notRetryable': '“{key}”不是已尝试过的步骤',
  'workflow.unknownReply': '工作流被终止时“{key}”尚未结束，且无法得知其结果',
  'workflow.lostReply': '工作流被终止时“{key}”尚未结束；请从更早的步骤重试',
})
