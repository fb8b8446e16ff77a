/**
 * The metrics of the queue. The broker's metrics are read from its state at scrape time, so they
 * add no cost per message. Most are also exported with the names, labels and units of the RocketMQ
 * 5 broker, for existing dashboards. Later RocketMQ releases append the unit to a name, so both
 * forms are exported.
 */
import type { AppContext } from '@settee/boot/internal'
import { defineMetrics, type Meter } from '@settee/kit/internal'
import type { GroupView } from './api.ts'
import type { Subscription } from './core/subscription.ts'
import type { Topic } from './core/topic.ts'
import type { QueueMonitor } from './admin/queue-monitor.ts'
import type { Broker } from './server/broker.ts'
import { SeriesSlots, type Measurable } from './series-slots.ts'

const topicLabels = ['topic'] as const
const groupLabels = ['topic', 'group'] as const
const rocketNode = ['cluster', 'node_type', 'node_id'] as const
const rocketTopic = [...rocketNode, 'topic', 'is_system'] as const
const rocketGroup = [...rocketTopic, 'consumer_group', 'is_retry'] as const

// prettier-ignore
export const metrics = defineMetrics({
  settee_mq_topics: { type: 'gauge', summary: 'Topics.' },
  settee_mq_groups: { type: 'gauge', summary: 'Consumer groups.' },
  settee_mq_storage_bytes: { type: 'gauge', unit: 'bytes',
    summary: 'Disk space that the queue uses.' },
  settee_mq_unflushed_bytes: { type: 'gauge', unit: 'bytes',
    summary: 'Bytes that are not yet flushed to disk.' },
  settee_mq_unmeasured: { type: 'gauge',
    summary: 'Topics and groups that have no series, because the series limit is reached.' },
  settee_mq_stored_total: { type: 'counter', labels: topicLabels,
    summary: 'Messages published to the topic.' },
  settee_mq_stored_bytes_total: { type: 'counter', unit: 'bytes', labels: topicLabels,
    summary: 'Bytes published to the topic.' },
  settee_mq_delayed: { type: 'gauge', labels: topicLabels,
    summary: 'Delayed messages that are not yet due.' },
  settee_mq_halves: { type: 'gauge', labels: topicLabels,
    summary: 'Half messages that are not yet committed or rolled back.' },
  settee_mq_backlog_bytes: { type: 'gauge', unit: 'bytes', labels: topicLabels,
    summary: 'Bytes of unfinished, delayed and half messages, which retention cannot remove.' },
  settee_mq_lag: { type: 'gauge', labels: groupLabels,
    summary: 'Messages that a group has not finished.' },
  settee_mq_lag_seconds: { type: 'gauge', unit: 'seconds', labels: groupLabels,
    summary: 'Age of the oldest unfinished message.' },
  settee_mq_leased: { type: 'gauge', labels: groupLabels,
    summary: 'Messages that consumers are processing.' },
  settee_mq_consumers: { type: 'gauge', labels: groupLabels,
    summary: 'Consumers that are waiting for or processing messages.' },
  settee_mq_dead_letters: { type: 'gauge', labels: groupLabels,
    summary: 'Dead letters that need an operator.' },
  settee_mq_delivered_total: { type: 'counter', labels: groupLabels,
    summary: 'Deliveries, including retries.' },
  settee_mq_acknowledged_total: { type: 'counter', labels: groupLabels,
    summary: 'Messages that were acknowledged.' },
  settee_mq_failed_total: { type: 'counter', labels: groupLabels,
    summary: 'Attempts that have failed or expired.' },
  settee_mq_target_timeouts_total: { type: 'counter', labels: groupLabels,
    summary: 'Calls to the target of a group that got no response in time.' },
  settee_mq_handle_seconds: { type: 'histogram', unit: 'seconds', labels: [...groupLabels, 'outcome'],
    summary: 'Time that a handler took to process a message.' },
  settee_mq_is_in_database: { type: 'gauge',
    summary: "1 if the messages are in the journal's database, where they need no replicas, else 0." },
  settee_mq_replicas_in_sync: { type: 'gauge',
    summary: 'Number of in-sync replicas of the queue.' },
  settee_mq_replica_is_in_sync: { type: 'gauge',
    summary: '1 if the replica on this node is in sync, else 0.' },
  settee_mq_replicas_dropped_total: { type: 'counter',
    summary: 'Replicas that this leader has dropped from the in-sync set.' },
  settee_mq_repairs_total: { type: 'counter',
    summary: 'Damaged files that this leader has repaired.' },

  rocketmq_topic_number: { type: 'gauge', labels: rocketNode, summary: 'Topics.' },
  rocketmq_consumer_group_number: { type: 'gauge', labels: rocketNode,
    summary: 'Consumer groups.' },
  rocketmq_storage_size: { type: 'gauge', labels: rocketNode,
    summary: 'Disk space that the queue uses, in bytes.' },
  rocketmq_storage_size_bytes: { type: 'gauge', labels: rocketNode,
    summary: 'Disk space that the queue uses.' },
  rocketmq_storage_flush_behind_bytes: { type: 'gauge', labels: rocketNode,
    summary: 'Bytes that are not yet flushed to disk.' },
  rocketmq_messages_in_total: { type: 'counter', labels: rocketTopic,
    summary: 'Messages published to the topic.' },
  rocketmq_throughput_in_total: { type: 'counter', labels: rocketTopic,
    summary: 'Bytes published to the topic.' },
  rocketmq_timing_messages: { type: 'gauge', labels: rocketTopic,
    summary: 'Delayed messages that are not yet due.' },
  rocketmq_half_messages: { type: 'gauge', labels: rocketTopic,
    summary: 'Half messages that are not yet committed or rolled back.' },
  rocketmq_consumer_lag_messages: { type: 'gauge', labels: rocketGroup,
    summary: 'Messages that a group has not finished.' },
  rocketmq_consumer_lag_latency: { type: 'gauge', labels: rocketGroup,
    summary: 'Age of the oldest unfinished message, in ms.' },
  rocketmq_consumer_lag_latency_milliseconds: { type: 'gauge', labels: rocketGroup,
    summary: 'Age of the oldest unfinished message.' },
  rocketmq_consumer_ready_messages: { type: 'gauge', labels: rocketGroup,
    summary: 'Messages waiting for a consumer.' },
  rocketmq_consumer_queueing_latency: { type: 'gauge', labels: rocketGroup,
    summary: 'Age of the oldest message waiting for a consumer, in ms.' },
  rocketmq_consumer_queueing_latency_milliseconds: { type: 'gauge', labels: rocketGroup,
    summary: 'Age of the oldest message waiting for a consumer.' },
  rocketmq_consumer_inflight_messages: { type: 'gauge', labels: rocketGroup,
    summary: 'Messages that consumers are processing.' },
  rocketmq_consumer_connections: { type: 'gauge', labels: rocketGroup,
    summary: 'Consumers that are waiting for or processing messages.' },
  rocketmq_messages_out_total: { type: 'counter', labels: rocketGroup,
    summary: 'Deliveries, including retries.' },
  rocketmq_throughput_out_total: { type: 'counter', labels: rocketGroup,
    summary: 'Bytes that were delivered.' },
  rocketmq_send_to_dlq_messages_total: { type: 'counter', labels: rocketGroup,
    summary: 'Messages that became dead letters.' },
})

/**
 * The maximum number of topics and groups that get metrics, because all modules of a process share
 * a limit of 10,000 series. A removed topic or group reports 0 until another needs its series.
 */
export const maxMeasured = { topics: 100, groups: 200 } as const

type NodeLabels = Readonly<Record<(typeof rocketNode)[number], string>>
type TopicStatus = {
  readonly topic: Topic
  readonly halfCount: number
  readonly backlogBytes: number
}
type GroupStatus = GroupView & Subscription['totals']

/** Registers the queue's metrics. The returned function adds series for new topics and groups. */
export function measureQueue(
  { meter, identity }: Pick<AppContext, 'meter' | 'identity'>,
  broker: Broker,
  monitor: QueueMonitor,
): () => void {
  const { state, retention } = broker
  const node = { cluster: identity.namespace, node_type: 'broker', node_id: identity.name }
  const topicSlots = new SeriesSlots(meter, maxMeasured.topics)
  const groupSlots = new SeriesSlots(meter, maxMeasured.groups)
  const halves = oncePerScrape(() => Map.groupBy(state.halves.values(), ({ topic }) => topic))
  let unmeasuredCount = 0

  function findTopic(name: string): TopicStatus | undefined {
    const topic = state.topics.get(name)
    if (topic === undefined) return undefined
    const halfCount = halves().get(topic)?.length ?? 0
    return { topic, halfCount, backlogBytes: retention.backlogBytesOf(topic) }
  }

  function findGroup(topic: string, group: string): GroupStatus | undefined {
    const subscription = state.subscriptionOf(topic, group)
    return subscription && { ...monitor.groupOf(subscription), ...subscription.totals }
  }

  measureBroker(meter, node, broker)
  metrics.register(meter, { settee_mq_unmeasured: () => unmeasuredCount })
  return () => {
    const [topics, groups] = [new Map<string, Measurable>(), new Map<string, Measurable>()]
    const { limits, clock } = broker.store
    const oldestAt = clock.now() - limits.retentionMs
    for (const [topic, one] of state.topics) {
      topics.set(topic, {
        isRetired: one.heldBytes === 0 && (one.pageOf(one.end - 1)?.newestAt ?? 0) < oldestAt,
        measure: (own) => measureTopic(own, node, topic, () => findTopic(topic)),
      })
      for (const [group, subscription] of one.subscriptions) {
        groups.set(`${topic} ${group}`, {
          isRetired: broker.leftovers.idle.idleMsOf(subscription) > limits.retentionMs,
          measure: (own) =>
            measureGroup(own, node, { topic, group }, () => findGroup(topic, group)),
        })
      }
    }
    unmeasuredCount = topicSlots.assign(topics) + groupSlots.assign(groups)
  }
}

function measureBroker(meter: Meter, node: NodeLabels, broker: Broker): void {
  const setteeMetrics = {
    settee_mq_topics: () => broker.state.topics.size,
    settee_mq_groups: () =>
      new Set(broker.state.subscriptions.values().map(({ group }) => group)).size,
    settee_mq_storage_bytes: () => broker.store.sizeBytes,
    settee_mq_unflushed_bytes: () => broker.store.unflushedBytes,
  }
  const rocketMqMetrics = {
    rocketmq_topic_number: setteeMetrics.settee_mq_topics,
    rocketmq_consumer_group_number: setteeMetrics.settee_mq_groups,
    rocketmq_storage_size: setteeMetrics.settee_mq_storage_bytes,
    rocketmq_storage_size_bytes: setteeMetrics.settee_mq_storage_bytes,
    rocketmq_storage_flush_behind_bytes: setteeMetrics.settee_mq_unflushed_bytes,
  }
  metrics.register(meter, setteeMetrics)
  metrics.register(meter, rocketMqMetrics, node)
}

function measureTopic(
  meter: Meter,
  node: NodeLabels,
  topic: string,
  find: () => TopicStatus | undefined,
): void {
  const currentStatus = oncePerScrape(find)
  const setteeMetrics = {
    settee_mq_stored_total: () => currentStatus()?.topic.end ?? 0,
    settee_mq_stored_bytes_total: () => currentStatus()?.topic.totalBytes ?? 0,
    settee_mq_delayed: () => currentStatus()?.topic.delayedCount ?? 0,
    settee_mq_halves: () => currentStatus()?.halfCount ?? 0,
    settee_mq_backlog_bytes: () => currentStatus()?.backlogBytes ?? 0,
  }
  const rocketMqMetrics = {
    rocketmq_messages_in_total: setteeMetrics.settee_mq_stored_total,
    rocketmq_throughput_in_total: setteeMetrics.settee_mq_stored_bytes_total,
    rocketmq_timing_messages: setteeMetrics.settee_mq_delayed,
    rocketmq_half_messages: setteeMetrics.settee_mq_halves,
  }
  metrics.register(meter, setteeMetrics, { topic })
  metrics.register(meter, rocketMqMetrics, { ...node, topic, is_system: 'false' })
}

function measureGroup(
  meter: Meter,
  node: NodeLabels,
  { topic, group }: Pick<GroupView, 'topic' | 'group'>,
  find: () => GroupStatus | undefined,
): void {
  const currentStatus = oncePerScrape(find)
  const setteeMetrics = {
    settee_mq_lag: () => currentStatus()?.lag ?? 0,
    settee_mq_lag_seconds: () => (currentStatus()?.lagMs ?? 0) / 1000,
    settee_mq_leased: () => currentStatus()?.leasedCount ?? 0,
    settee_mq_consumers: () => currentStatus()?.consumerCount ?? 0,
    settee_mq_dead_letters: () => currentStatus()?.deadCount ?? 0,
    settee_mq_delivered_total: () => currentStatus()?.delivered ?? 0,
    settee_mq_acknowledged_total: () => currentStatus()?.acknowledged ?? 0,
    settee_mq_failed_total: () => currentStatus()?.failed ?? 0,
  }
  const rocketMqMetrics = {
    rocketmq_consumer_lag_messages: setteeMetrics.settee_mq_lag,
    rocketmq_consumer_lag_latency: () => currentStatus()?.lagMs ?? 0,
    rocketmq_consumer_lag_latency_milliseconds: () => currentStatus()?.lagMs ?? 0,
    rocketmq_consumer_ready_messages: () => currentStatus()?.readyCount ?? 0,
    rocketmq_consumer_queueing_latency: () => currentStatus()?.readyMs ?? 0,
    rocketmq_consumer_queueing_latency_milliseconds: () => currentStatus()?.readyMs ?? 0,
    rocketmq_consumer_inflight_messages: setteeMetrics.settee_mq_leased,
    rocketmq_consumer_connections: setteeMetrics.settee_mq_consumers,
    rocketmq_messages_out_total: setteeMetrics.settee_mq_delivered_total,
    rocketmq_throughput_out_total: () => currentStatus()?.deliveredBytes ?? 0,
    rocketmq_send_to_dlq_messages_total: () => currentStatus()?.dead ?? 0,
  }
  const rocketMqLabels = { topic, is_system: 'false', consumer_group: group, is_retry: 'false' }
  metrics.register(meter, setteeMetrics, { topic, group })
  metrics.register(meter, rocketMqMetrics, { ...node, ...rocketMqLabels })
}

/** Caches an expensive lookup during one scrape, which reads all series synchronously. */
function oncePerScrape<Value>(find: () => Value): () => Value {
  let cachedValue: Value | undefined
  return () => {
    if (cachedValue === undefined) queueMicrotask(() => (cachedValue = undefined))
    return (cachedValue ??= find())
  }
}
