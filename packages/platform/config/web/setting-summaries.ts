/**
 * Chinese descriptions of Settee's built-in dynamic settings. Processes report only the English
 * descriptions.
 */
import { extendMessages } from '@settee/console/internal/messages'
import { pageMessages } from './page-messages.ts'

const chineseSummaries = {
  'setting.guard.flow': '每秒调用数或并发调用数的限流规则。',
  'setting.guard.degrade': '熔断规则。',
  'setting.guard.param-flow': '针对请求字段每个取值的限流规则。',
  'setting.guard.system': '针对进程全部入站请求的限流规则。',
  'setting.discovery.max-watches': '每个节点上通过 HTTP 监听服务列表的连接数量上限。',
  'setting.guard.adaptive': '自动调整并发上限的资源。',
  'setting.job.max-jobs': '任务数量上限。',
  'setting.job.max-open':
    '等待或运行中的触发数量上限，单个任务最多占四分之一；每次触发都占用内存。',
  'setting.job.max-open-size': '等待或运行中的触发的载荷总大小上限，单个任务最多占四分之一。',
  'setting.job.evict-after':
    '等待中的 Saga、工作流或延迟任务空闲多久之后从内存移入表中；内存紧张时会更早。0 表示全部载回内存。不适用于 Raft 日志。',
  'setting.job.id-retention':
    '调用方给出或处理函数派生的任务、信号和请求 ID 被记住的时长。修改只影响新的 ID。',
  'setting.job.max-evicted':
    '在表中等待的触发数量上限；每个约占 60 字节内存，快照期间约 100 字节。',
  'setting.job.max-ended-size':
    '表中已结束的触发及其结果的总大小上限。超出后，最早的触发不等 --job.id-retention 到期就会被删除。',
  'setting.job.max-history-size':
    '内存中未结束工作流的历史总大小上限。达到四分之三时拒绝启动；清理操作可以再多用四分之一。',
  'setting.job.max-remembered':
    '除最近的 500,000 个之外，最近十分钟内记住的 ID 数量上限，每个约 25 字节。达到上限时拒绝新的任务、Saga 和工作流。',
  'setting.log.level':
    '最低日志级别：debug、info、warn、error 或 off；可按模块设置，如 info,tx=debug。',
  'setting.mq.retention': '消息的保留时长；仍有消费组未处理完的消息不会删除。',
  'setting.mq.retention-size':
    '队列可用的磁盘空间；未处理完的消息最多占一半，每个主题最多占四分之一。',
  'setting.mq.keep-retired-groups':
    '是否保留超过保留时长没有消费者的 remoting 消费组的未读消息；设为 false 则宁可删除这些消息，也不拒绝生产者。',
  'setting.mq.expire-unfinished':
    '消费组未读取的消息超过此时长后可被清理，与 RocketMQ 相同；0 表示永不清理。',
  'setting.mq.min-free': '磁盘剩余空间低于此值时队列拒收消息；至少保留 64MiB。',
  'setting.mq.max-topics': '主题达到此数量后，只有较小的名称族还能新增；订阅数量上限为其两倍。',
  'setting.mq.max-delayed': '延迟消息达到此数量后，占用最多的主题会被拒绝；每条都占用内存。',
  'setting.mq.max-halves': '未决议的事务消息达到此数量后，占用最多的生产者会被拒绝。',
  'setting.mq.max-checks': '事务消息回查达到此次数仍未决议则回滚；0 表示永不回滚。',
  'setting.mq.max-pending': '一个消费组在一个主题中处理中、重试中、被阻塞的消息与死信的数量上限。',
  'setting.mq.max-pending-total':
    '处理中、重试中、被阻塞的消息与死信达到此总数后，占用最多的消费组不再收到消息。',
  'setting.mq.expire-dead-letters': '死信经过此时间后被丢弃；0 表示永不丢弃。',
  'setting.mq.max-waiting': '等待中的接收或拉取请求达到此数量后，占用最多的消费组会被拒绝。',
  'setting.mq.id-retention': '队列识别重复消息 ID 的时长，从最后一次使用起算。',
  'setting.mq.max-remembered':
    '记住的消息 ID 数量上限，每个约 30 字节，达到后拒绝占用最多的主题；0 表示每 GiB 堆内存 800 万个。',
  'setting.mq.database-scrub-rate':
    '主节点检查数据库中的消息是否损坏的速度（字节/秒）；0 表示关闭。',
  'setting.mq.scrub-rate': '每个节点检查文件是否损坏的速度（字节/秒）；0 表示关闭。',
  'setting.remoting.lenient-create-topic':
    '主题无法采用所请求的设置时，应用的 createTopic 是否仍然成功，并在日志中记录警告。',
  'setting.remoting.ordered-topics':
    '这些主题的队列顺序对 TypeScript 和 gRPC 消费者同样有效；用逗号分隔，名称可以以 * 结尾。',
  'setting.registry.hold': '节点失联后，其上的提供者改到其他节点注册的时限。',
  'setting.registry.protect-percent': '端点同时消失的比例达到此值时保留原列表；0 表示从不保留。',
  'setting.registry.protect-min': '端点少于此数量的列表从不保留。',
  'setting.registry.protect-window': '在此时间窗口内消失的端点算作同一次故障。',
  'setting.registry.protect-for': '列表的最长保留时间。',
  'setting.state.max-size': '状态存储中所有键和值的总大小上限；它们都保存在内存中。',
  'setting.state.max-application-size': '单个应用的键和值的总大小上限。',
  'setting.state.max-locks': '同时持有的锁数量上限，单个应用最多占四分之一。',
  'setting.scrub.rate': '检查日志是否损坏的速度（字节/秒）；0 表示关闭。',
}

/** The messages of the pages, plus a Chinese message `setting.KEY` for each of these settings. */
export const settingMessages = extendMessages(pageMessages, {}, chineseSummaries)

/** Whether Settee declares this setting, and not an application. */
export function isBuiltIn(key: string): boolean {
  return Object.hasOwn(chineseSummaries, `setting.${key}`)
}
