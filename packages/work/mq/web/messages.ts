/** The queue's incidents, changes and timelines. The texts of its pages are in `page-messages.ts`. */
import { defineMessages, translateCatalog } from '@settee/console/internal/messages'
import { defineMessageCatalog } from '@settee/kit/internal/messages'
import { mqMessages } from '../src/message-catalog.ts'
import { cardTexts } from './card-texts.ts'

/** What the shared limits count. */
const unitsInChinese = {
  'unit.topics': '个主题',
  'unit.subscriptions': '个订阅',
  'unit.half messages': '条未提交消息',
  'unit.delayed messages': '条定时消息',
  'unit.message ids': '个消息 id',
  'unit.pending messages': '条待处理消息',
  'unit.MiB of unfinished messages': 'MiB 堆积',
  'unit.transfers between sites': '个跨站点传输',
  'unit.waiting pulls': '个等待中的拉取',
  'unit.waiting receives': '个等待中的接收',
  'unit.waiting broadcast consumers': '个等待中的广播消费者',
  'unit.mq clients': '个客户端',
  'unit.remoting clients': '个 remoting 客户端',
  'unit.rocketmq clients': '个 gRPC 客户端',
}

/** The changes whose message has a count. */
const bulkChanges = translateCatalog(
  defineMessageCatalog({
    revive: { text: 'redrove {count} dead letters of topic "{topic}" to group "{group}"' },
    reviveOne: { text: 'redrove 1 dead letter of topic "{topic}" to group "{group}"' },
    discard: { text: 'discarded {count} dead letters of topic "{topic}" for group "{group}"' },
    discardOne: { text: 'discarded 1 dead letter of topic "{topic}" for group "{group}"' },
    commit: { text: 'committed {count} transactional messages of topic "{topic}"' },
    commitOne: { text: 'committed 1 transactional message of topic "{topic}"' },
    rollback: { text: 'rolled back {count} transactional messages of topic "{topic}"' },
    rollbackOne: { text: 'rolled back 1 transactional message of topic "{topic}"' },
  }),
  {
    revive: '向 {group} 重新投递了 {topic} 的 {count} 条死信',
    reviveOne: '向 {group} 重新投递了 {topic} 的 1 条死信',
    discard: '丢弃了 {group} 在 {topic} 的 {count} 条死信',
    discardOne: '丢弃了 {group} 在 {topic} 的 1 条死信',
    commit: '提交了 {topic} 的 {count} 条未提交消息',
    commitOne: '提交了 {topic} 的 1 条未提交消息',
    rollback: '回滚了 {topic} 的 {count} 条未提交消息',
    rollbackOne: '回滚了 {topic} 的 1 条未提交消息',
  },
)

export const queueMessages = defineMessages(
  cardTexts.en,
  cardTexts.zh,
  {
    ...unitsInChinese,
    'incident.dead':
      '{group} 有 {count} 条来自 {topic} 的死信（主要原因：{reason}）；请排除原因后在消费组页面点击“全部重新投递”',
    'incident.held':
      '{group} 的死信阻塞了 {topic} 中同一顺序键的 {count} 条后续消息；请重新投递或丢弃这些死信',
    'incident.passedOver':
      "{group} 的标签或过滤条件已扩大，此前最多跳过了 {topic} 中 {count} 条现在符合条件的消息；如需处理，请执行 settee mq replay '{topic}' '{group}' @{offset}（已处理的消息也会再次投递），然后在“消息”页面关闭报告",
    'incident.unknownBody':
      '{group} 正在运行的消费者都无法理解 {topic} 的 {count} 条消息，例如 @{offset}（{reason}）；请部署 schema 能接受它们的消费者，或丢弃这些消息',
    'incident.jammed':
      '{group} 收不到 {topic} 的新消息：已有 {count} 条失败或被其阻塞；请排除原因，并重新投递或丢弃死信',
    'incident.unserved':
      '{group} 没有消费者，{topic} 的 {count} 条消息在等待；请启动消费者，如已弃用则取消订阅',
    'incident.closed':
      '运维人员已禁止向 {topic} 发送；请在主题页面点击“开放主题”，如已弃用则删除该主题',
    'incident.paused': '{group} 收不到 {topic} 的 {count} 条消息：{remedy}',
    'incident.renamed':
      "新消费组 {group} 正在等待：它会再次处理 {former} 所处理的 {topic} 消息。若应用只是改名，请把 consume() 的 group 设为 {former}；若是新的消费者，请把 group 设为 {group}，或执行 settee mq subscribe '{topic}' '{group}'",
    'incident.doubling':
      "新消费组 {group} 收到了 {former} 也收到过的 {topic} 消息。若应用只是改名，这些工作会重复执行：请停止它，并把 consume() 的 group 设为原来的名称；若是新应用，请执行 settee mq subscribe '{topic}' '{group}'",
    'incident.unsubscribed':
      '{topic} 的 {count} 条消息没有消费组，到期后会被清理；请启动消费者，如不再需要则删除该主题',
    'incident.overdue':
      '{consumer} 的处理函数超时后仍未结束，{topic} 的消息 @{offset} 及同一顺序键的后续消息都在等待；请重启该进程',
    'incident.targetHangs':
      '消费组 {group} 的目标 {target} 未及时响应，{topic} 的消息都在等待；请检查该服务，队列会自动重试',
    'incident.undecided':
      '{topic} 的 {count} 条事务消息尚未被生产者提交或回滚；请启动生产者，或在主题页面勾选后提交或回滚',
    'incident.full': '队列已拒收消息：“{shortage}”',
    'incident.topicFull':
      '{topic} 已拒收消息：堆积已达到它在 --mq.retention-size 或磁盘中的份额；{remedy}',
    'incident.topicNearlyFull': '{topic} 的堆积接近上限，即将拒收消息；{remedy}',
    'incident.diskNearlyFull': '堆积即将占满磁盘，{topic} 占用最多；{remedy}',
    'incident.released':
      '{topic} 的闲置消费组 {group} 已被释放，{count} 条消息及后续消息不再为其保留；确认后请在“消息”页面关闭报告',
    'incident.releasedFailures':
      '{topic} 的闲置消费组 {group} 有 {count} 条重试和死信已被丢弃；确认后请在“消息”页面关闭报告',
    'incident.returned':
      '{topic} 的消费组 {group} 在释放后恢复，最多缺少 {count} 条消息；确认后请在“消息”页面关闭报告',
    'incident.expired':
      '{topic} 的消费组 {group} 最多有 {count} 条消息已过期；确认后请在“消息”页面关闭报告',
    'incident.evicted':
      '闲置的 {topic}（消费组 {group}）已被删除，含 {count} 条消息；确认后请在“消息”页面关闭报告',
    'incident.manyFailures':
      '{group} 在 {topic} 有 {count} 条重试，达到 {limit} 条即停滞；请排除原因，或调高 --mq.max-pending',
    'incident.manyIds':
      '队列记住了最近十分钟的 {count} 个 id，达到 {limit} 个即拒收消息；请降低发送速率，或调高 --mq.max-remembered',
    'incident.givenUp':
      '{topic} 的 {count} 条事务消息达到 --mq.max-checks 后被回滚，id 见日志；确认后请在“消息”页面关闭报告',
    'incident.deadExpired':
      '{group} 在 {topic} 的 {count} 条死信已过期并被丢弃；确认后请在“消息”页面关闭报告',
    'incident.limitNear':
      '队列已有 {total} {unit}，上限为 {limit}；{owner} 占用 {owned}，将最先被拒绝；{remedy}，或调高 {setting}',
    'incident.limitReached':
      '队列已有 {total} {unit}，上限为 {limit}；{owner} 占用 {owned}，已无法新增；{remedy}，或调高 {setting}',
    'incident.problem': '队列故障：“{problem}”；排除原因后会自动恢复',
    'incident.oneCopy':
      '队列仅剩 {nodes} 上的一个同步副本，该磁盘故障将导致消息丢失；请再启动一个节点，或用 --cluster.single 运行单机服务端',
    'incident.noCopy':
      '队列不可用：{folder} 缺失或已过期，运行中的节点都没有全部消息；请启动 {nodes} 所在节点，或执行 settee mq accept-loss 继续运行（主节点缺少的消息将丢失）',
    'incident.tableFails': '队列无法更新其数据表，持续下去将停止：“{problem}”',
    'incident.copyFails': '{node} 上的队列副本不可用：“{problem}”',
    'incident.damaged':
      '队列文件 {file} 已损坏（{ranges}）；有完好副本的节点会自动修复，否则请执行 settee mq quarantine 隔离并列出丢失的消息',
    'incident.tableMissing':
      '存放队列消息的表 settee_mq_block 不存在；请恢复该表，在此之前不要重启任何节点',
    'incident.copyDamaged': '{node} 上的队列副本有损坏（{files}）；若主节点的副本完好，会自动修复',
    'incident.quarantined':
      '已隔离损坏的消息，但尚无人查看清单（{dirs}）；请执行 settee mq quarantine 查看清单并关闭此事件',
    'change.quarantine': '隔离了队列中损坏的数据',
    'change.move': '请求把消息迁移到 {to}',
    'incident.accountKeys':
      '{count} 个 RocketMQ 账号无法解密；请使用原来的 --config.key 启动，或重新执行 settee mq import-accounts',
    'change.importAccounts': '导入了 RocketMQ 账号',
    'change.removeAccount': '删除了 RocketMQ 账号 {account}',
    'change.acceptLoss': '接受了队列所等待副本的丢失',
    'change.acceptLossOfCopies': '接受了队列所等待副本的丢失',
    'timeline.stored': '{producer} 已发送',
    'timeline.delayed': '{producer} 已发送定时消息',
    'timeline.half': '{producer} 已发送未提交消息，尚未决议',
    'timeline.due': '将于此时投递',
    'timeline.acknowledged': '{group} 已确认',
    'timeline.failed': '{group} 消费失败',
    'timeline.expired': '{group} 未及时确认',
    'timeline.released': '{group} 未处理即退回',
    'timeline.dead': '成为 {group} 的死信',
    'timeline.revived': '重新投递给 {group}',
    'timeline.discarded': '{group} 的死信已丢弃',
    'timeline.forwarded': '转入 {group} 的死信主题',
    'timeline.ready': '等待 {group} 消费',
    'timeline.blocked': '在 {group} 中等待前序消息',
    'timeline.leased': '{group} 处理中',
    'timeline.retrying': '等待 {group} 重试',
    'timeline.skipped': '{group} 已跳过',
    'timeline.forgotten': '在 {group} 中已结束，经过已不可查',
    'timeline.topic': '主题，累计 {count} 条消息',
    'timeline.group': '消费组，堆积 {lag} 条，死信 {dead} 条',
    'timeline.unseen': '另有 {count} 条消息未搜索或未列出',
    'change.send': '向 {topic} 发送了消息',
    'change.replay': '让 {group} 从 {from} 回溯 {topic}',
    'change.skip': '让 {group} 跳过 {topic} 中 {to} 之前的消息',
    'change.subscribe': '为 {group} 订阅了 {topic}',
    'change.unsubscribe': '取消了 {group} 对 {topic} 的订阅',
    'change.declare': '声明了主题 {topic}',
    'change.setQueues': '把 {topic} 的队列数设为 {count}',
    'change.resume': '恢复了消费组 {group}',
    'change.open': '开放了主题 {topic}',
    'change.updateTopic': '配置了主题 {topic}',
    'change.deleteTopic': '删除了主题 {topic}',
    'change.updateSubGroup': '配置了消费组 {group}',
    'change.deleteSubGroup': '删除了消费组 {group}',
    'change.resetOffsetByTime': '重置了 {group} 在 {topic} 的消费位点',
    'change.prune': '清理了 {family} 的闲置消费组和主题',
    'change.dismiss': '关闭了消息释放的事件',
    'change.remove': '删除了主题 {topic}',
    'change.endHalf': '决议了 {topic} 的未提交消息 {id}：{outcome}',
  },
  translateCatalog(mqMessages, {
    'mq.topicNotFound': '主题 {name} 不存在',
    'mq.moreThanShown': '将影响 {count} 项，而不是 {maxCount} 项，因此未作更改；请重新核对',
    'mq.noLongerDead': '这些消息都已不再是死信',
    'mq.groupNotFound': '主题 {topic} 没有消费组 {group}',
    'mq.messageNotFound': '{name} 中没有消息 {id}，或已被清理',
    'mq.messageCancelled': '{name} 的消息 {id} 已撤回或回滚',
    'mq.messageNotFoundYet':
      '暂未在 {name} 中找到消息 {id}，还有 {count} 条未搜索；请重试以搜索更早的消息',
    'mq.searchIncomplete': '再次搜索可继续查找更早的消息',
    'mq.groupPaused': '运维人员已暂停消费组 {group}；可执行 {command} 恢复',
    'mq.closedToConsumers': '运维人员已禁止消费主题 {topic}；可执行 {command} 开放',
    'mq.closedToProducers': '运维人员已禁止向主题 {topic} 发送；可执行 {command} 开放',
    'mq.inspectUnpublished': '请执行 {command} 查看其定时消息和未提交消息',
    'mq.catchUp': '请让消费组 {group} 消化堆积，如已弃用则执行 {command}',
    'mq.catchUpBeforeRelease': '请在消费组 {group} 被释放前让它消化堆积，如已弃用则执行 {command}',
    'mq.pruneFamily': "请执行 settee mq prune '{family}' --dry-run 列出闲置项并删除",
    'mq.decideHalves': '请用 settee mq halves 和 settee mq end-halves 提交或回滚',
    'mq.recallDelayed': '请撤回不再需要的消息',
    'mq.shortenIdRetention': '请缩短 --mq.id-retention',
    'mq.endDeadLetters': '请重新投递或丢弃 {command} 列出的死信',
    'mq.stopConsumers': '请停止多余的消费者',
    'mq.stopClients': '请关闭不再使用的客户端',
    'mq.stopTransfers': '请不要再复制该系列的其他主题',
    'mq.leaseExpired': '消费者未及时确认',
    'mq.consumerLost': '消费者已失联：{error}',
    'mq.consumerLostWithOthers': '消费者已失联，可能由其他消息导致',
    'mq.tagNotConsumed': '发送后消费组的标签已变更，现在没有消费者接收标签 {tag}',
    'mq.untaggedNotConsumed': '发送后消费组的标签已变更，现在没有消费者接收无标签的消息',
    'mq.filterNotMatched': '发送后消费组的过滤条件已变更，现在没有消费者接收该消息',
    'mq.unreadable': '消息无法读取：{error}',
    'mq.quarantined': '消息在磁盘上已损坏，已被隔离',
    'mq.listenerFailed': '消费者的消息监听器执行失败',
    'mq.rejectedByConsumer': '消费者已将消息转入死信队列',
    'mq.responseLost': '消息未送达消费者，可能超出了其大小限制',
  }),
  bulkChanges,
)
