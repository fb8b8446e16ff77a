/** The messages of incidents, changes and timelines. Those of the pages are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { defineMessageCatalog } from '@settee/kit/internal/messages'
import { messageCatalog } from '../src/message-catalog.ts'
import { cardTexts } from './card-messages.ts'

export const jobMessages = defineMessages(
  cardTexts.en,
  cardTexts.zh,
  {
    'incident.dead': '任务 {jobs} 有 {count} 次触发最终失败（{reason}）；请排除原因后重试',
    'incident.noWorker':
      '任务 {jobs} 无法运行：应用 {app} 没有在线的执行器；请启动执行器，如不再需要则暂停或删除任务',
    'incident.noHandler':
      '任务 {jobs} 无法运行：应用 {app} 没有处理函数 {handler}；请部署该处理函数，如已从代码中删除则删除任务',
    'incident.noMatch':
      '任务 {jobs} 无法运行：应用 {app} 没有满足 {wanted} 的执行器；请启动符合条件的执行器，或修改任务',
    'incident.denied':
      '任务 {jobs} 无法运行：访问规则不允许应用 {app} 的任何在线执行器运行该任务；请授予 run 权限，或启动有该权限的执行器',
    'incident.stopped':
      '任务 {jobs} 无法运行：保存其调度计划的应用已失去相应权限（“{problem}”）；请恢复权限，或删除该任务',
    'incident.undeclared':
      '任务 {jobs} 已入队，但没有应用声明该任务；请部署其代码、用 settee job add 创建任务，或取消其触发',
    'incident.unplanned':
      '无法计算任务 {jobs} 的调度时间：“{problem}”；请用 settee job set-calendar 创建日历，或修改任务',
    'incident.ahead':
      '时钟曾回拨，任务 {jobs} 在 {until} 之前不会触发；如时钟现已正确，请从现在重放',
    'incident.crowded':
      '任务 {jobs} 未结束的触发过多；请增加执行器、取消触发，或调高 --job.max-open 和 --job.max-open-size',
    'incident.missed':
      '任务 {jobs} 在 {time} 没有触发：当时没有可用的执行节点、上一次触发仍在运行，或调度时间已更改；请重试触发 {firing} 来补跑，或取消它',
    'incident.held':
      '任务 {jobs} 的调度时间已更改，且不久前已触发过，为避免重复执行，{time} 没有触发；如需执行请重试触发 {firing}，否则取消它',
    'incident.disputed':
      '应用正在运行的版本为任务 {jobs} 声明了不同的调度时间，只有最后启动的进程的声明生效；请完成发布或回滚',
    'incident.newerCode':
      '任务 {jobs} 的触发正在等待，因为已连接的执行器都无法理解它们：“{reason}”；请部署能理解它们的代码，或取消它们',
    'incident.table': '存放等待中任务的表无法使用，其中的任务会被推迟：“{problem}”',
    'incident.missingRow':
      '任务 {jobs} 的触发 {firing} 在表 settee_row 中的行已丢失；从备份恢复该行后它会继续，或用 settee job cancel 放弃它',
    'incident.damagedRow':
      '任务 {jobs} 的触发 {firing} 在表 settee_row 中的行已损坏；从备份恢复该行后它会继续，或用 settee job cancel 放弃它',
    'incident.journal': '持久化日志无法写入，所有任务都无法触发：“{problem}”',
    'incident.ids':
      '为识别重复而保留的 ID 已有 {count} 个，达到上限后将拒绝新的 ID；请缩短 --job.id-retention，或调高 --job.max-remembered',
    'incident.full': '任务数已达上限 {count}；请删除部分任务，或调高 --job.max-jobs',
    'incident.refused': '任务声明被拒绝：“{problem}”',
    'timeline.job': '任务，{count} 次触发未结束',
    'timeline.deferred': '将于此时触发',
    'timeline.queued': '已触发，等待中',
    'timeline.active': '已触发，未结束',
    'timeline.dead': '最终失败',
    'timeline.succeeded': '成功',
    'timeline.cancelled': '已取消',
    'timeline.replaced': '被覆盖',
    'timeline.skipped': '已跳过',
    'timeline.missed': '已错过',
    'change.add': '创建了任务 {job}',
    'change.edit': '修改了任务 {job}',
    'change.reset': '还原了任务 {job}',
    'change.declare': '声明了任务 {job}',
    'change.run': '运行了任务 {job}',
    'change.pause': '暂停了任务 {job}',
    'change.resume': '恢复了任务 {job}',
    'change.cancel': '取消了 {job} 的触发',
    'change.retry': '重试了 {job} 的触发',
    'change.promote': '提前了 {job} 的触发',
    'change.replay': '从 {from} 重放了任务 {job}',
    'change.remove': '删除了任务 {job}',
    'change.setCalendar': '设置了日历 {calendar}',
    'change.removeCalendar': '删除了日历 {calendar}',
  },
  translateCatalog(messageCatalog, {
    'job.notFound': '没有任务“{name}”',
    'job.firingNotFound': '任务“{name}”没有触发 {id}，或该触发已结束且不再保留',
    'job.moreThanListed': '任务有了新的触发，因此没有取消任何触发；请重新核对',
    'job.timedOut': '处理函数未在任务的 timeoutMs 内结束',
    'job.replaced': '运行已被更新的触发覆盖',
    'job.cancelled': '运维人员取消了运行',
    'job.takenOver': '运行已不再分配给此执行器，可能正在其他执行器上运行',
    'job.stoppedBeforeStart': '运行在开始前已被停止',
    'job.noHandler': '执行器没有处理函数“{handler}”',
    'job.applicationStopping': '应用正在停止',
    'job.workerBlocked': '其他处理函数阻塞了执行器',
    'job.workerSilent': '执行器 {seconds} 秒未发送心跳；可能有处理函数阻塞了事件循环，或网络中断',
    'job.workerGone': '执行器断开连接后未恢复',
    'job.notSent': '运行尚未发送：{error}',
    'job.abortIgnored':
      '处理函数在中止（{why}）后 {seconds} 秒内未结束，可能仍在运行；请让它响应 run.signal',
  }),
  // The changes whose message has a count.
  translateCatalog(
    defineMessageCatalog({
      retryOne: { text: 'retried firing {id} of job "{job}"' },
      cancelOne: { text: 'cancelled firing {id} of job "{job}"' },
      retry: { text: 'retried {count} firings of job "{job}"' },
      cancel: { text: 'cancelled {count} firings of job "{job}"' },
      retrySingle: { text: 'retried 1 firing of job "{job}"' },
      cancelSingle: { text: 'cancelled 1 firing of job "{job}"' },
    }),
    {
      retryOne: '重试了 {job} 的触发 {id}',
      cancelOne: '取消了 {job} 的触发 {id}',
      retry: '重试了 {job} 的 {count} 次触发',
      cancel: '取消了 {job} 的 {count} 次触发',
      retrySingle: '重试了 {job} 的 1 次触发',
      cancelSingle: '取消了 {job} 的 1 次触发',
    },
  ),
)
