/** Chinese texts for the server messages that belong to no section. Each service adds its own. */
import { bootCatalog } from '@settee/boot/internal/messages'
import { rpcCatalog } from '@settee/rpc/internal/messages'
import { wireCatalog } from '@settee/wire/internal/messages'
import { consoleCatalog } from './message-catalog.ts'
import { translateCatalog, type TranslatedCatalog } from './translated-catalog.ts'

export const serverMessagesInChinese = {
  /** A text that is in no catalog stays in English, in quotation marks. */
  'foreign.text': '“{text}”',
  'foreign.report': '{by} 报告：“{text}”',

  'incident.onHold':
    '控制面已暂停，因为它是从备份或副本恢复的，或丢失了状态。可能重复的有：{transactions} 个未结束的事务，{work} 个未结束的任务、Saga 和工作流，{messages} 条消息，{sequences} 个序列；{tokens} 个服务令牌可能已被吊销。请运行 settee installation show 查看原因和处理方法。如果别处还有更新的状态，请改用它；否则补做丢失的取消、事件和吊销，再运行 settee installation release',
  'incident.foreignApplications':
    '安装 {id} 的应用拒绝使用此控制面：{applications}。请修正它们的 SETTEE_URL，或找回该安装的数据或备份；如果数据已永久丢失，请运行 settee installation release --replaces {id}',
  'incident.backupLacksKey':
    '备份中没有机密配置的密钥，它只存在于 {path}；请把该文件的内容存入密钥管理系统，并以 SETTEE_CONFIG_KEY 重启服务器',
  'incident.tlsExpiry': 'TLS 证书将于 {until} 到期，请续期',
  'incident.tlsFiles': '新的 TLS 文件不可用，仍在使用原证书：“{problem}”',
  'incident.tokenFile': '令牌文件不可用，仍在使用原令牌：“{problem}”',
  'incident.unreadable':
    '无法读取模块 {module} 的待处理事件：“{problem}”。请查看该模块的页面，并报告此缺陷',
  'incident.diskStalled':
    '{dir} 所在的磁盘已超过 {seconds} 秒没有响应（最先卡在 {file}），需要它的工作都在等待；请检查磁盘或网络卷，恢复响应后工作会自动继续',
  'incident.diskFull': '日志无法增长，新的工作会被拒绝：“{problem}”',
  'incident.collectorFails':
    '控制面无法向收集器 {name} 导出数据：“{problem}”。请检查该收集器，否则遥测数据会丢失',
  'incident.journalDamaged':
    '日志文件 {file} 已损坏（{ranges}），下次启动可能被拒绝；请停止进程，执行 settee repair --data {dir} 后再启动',
  'incident.archiveUnwritable':
    '无法写入 {name} 的归档：“{problem}”。请释放磁盘空间或修复目录，否则归档会出现缺口',
  'incident.archiveTableUnwritable':
    '无法将 {name} 的归档写入数据库：“{problem}”。请修复数据库，否则归档会出现缺口',
  'incident.archiveViewsMissing': '无法创建 {name} 归档的 SQL 视图：“{problem}”。记录仍会被归档',
  'incident.archiveUnreadable':
    '{name} 的归档中有 {count} 个文件无法读取：“{problem}”。请用副本恢复该文件，或删除它并接受缺口',
  'timeline.moreMatches': '可能还有未显示的匹配项；请在其列表中筛选以查看全部',
  'timeline.definition': '名称匹配',
  'change.attempt': '尝试了 {action}：{changes}',
  'timeline.archiveIncomplete': '未能完整搜索归档',
  'incident.chainBroken':
    '变更记录在第 {link} 环被改动过。请与备份比对，查明谁能写入日志，再运行 settee acknowledge-break {mark}',
  'incident.partitionLeaderless':
    '分区 {partition} 没有主节点，其中的任务都在等待；请检查其数据库和节点的日志',
  'incident.partitionUnusable': '有节点无法运行分区 {partition}：“{problem}”',
  'incident.partitionOutdated':
    '分区 {partition} 收不到任务的变更，已暂停或修改的任务可能照旧运行：“{problem}”',
  'incident.partitionUndelivered':
    '工作流之间有 {count} 条消息无法送达，正在重试；最早的一条发往 {job}（{id}）：“{problem}”',

  'least.operator': '运维人员',
  'least.admin': '管理员',
} as const

export const sharedCatalogs: readonly TranslatedCatalog[] = [
  translateCatalog(bootCatalog, {
    'boot.roleTooLow': '此请求需要{least}角色，而用户“{name}”的角色是{role}',
    'boot.forOperators': '[仅运维人员可见]',
    'boot.changed': '在您查看之后它已被改动，因此未执行任何操作；请核对它的当前状态',
    'boot.exists': '它已经存在，因此未执行任何操作；请编辑它，或换一个名称',
    'boot.gone': '它已不存在，因此未执行任何操作',
    'boot.reusedId': '请求 ID“{requestId}”已用于另一个请求；请查看变更记录',
    'boot.outcomeUnknown': '此请求已作为变更 {id} 收到，但结果未知；请核实它是否已生效',
    'boot.starting': '{name} 正在启动',
    'boot.checkPending': '就绪检查“{check}”尚未通过',
    'boot.checkFailed': '就绪检查“{check}”失败，正在重试：{problem}',
    'boot.stopping': '{name} 正在停止',
    'boot.diskStalled': '数据目录所在的磁盘已超过 {seconds} 秒没有响应',
    'boot.diskLow': '它的磁盘剩余空间不足 {size} MiB（--mq.min-free）；请释放空间',
  }),
  translateCatalog(consoleCatalog, { 'console.unexpectedStatus': '控制面应答 {status}' }),
  translateCatalog(rpcCatalog, {
    'rpc.responseLost': '已调用 {method}，但应答丢失：{error}',
    'rpc.handlerFailed': '{method} 在提供者处失败，原因见应用“{application}”的日志',
    'rpc.noProvider': '{service} 目前没有提供者；请启动一个，或检查它是否使用同一个注册中心',
    'rpc.unreachable': '无法连接 {service} 的任何提供者（{addresses}）',
    'rpc.unreachableWithCause': '无法连接 {service} 的任何提供者（{addresses}）：{error}',
  }),
  translateCatalog(wireCatalog, {
    'wire.timedOut': '{address} 在 {timeoutMs} 毫秒内没有应答',
    'wire.silent': '{address} 已 {silenceMs} 毫秒没有任何数据，连接已关闭',
  }),
]
