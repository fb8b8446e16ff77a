/**
 * The output of the `settee mq` commands. A message is one line, so that grep works:
 *
 *     2027-01-04 08:00:00  @12  [paid]  order-42  {"amount":5}
 */
import type { Shown } from '@settee/boot/internal/api'
import {
  formatAge,
  formatBytes,
  formatInstant,
  formatLabel,
  lineWidth,
  paragraphs,
  quoteArgument,
} from '@settee/boot/internal/cli'
import { quoteName, renderFields, renderTable, section } from '@settee/boot/internal/cli'
import { printableLine, several, type ResponseOf } from '@settee/kit/internal'
import type { GroupDelivery, GroupView, MessageDetail, MessageView, mqApi } from '../api.ts'
import { describePause } from '../core/operator-options.ts'
import { suggestCommand } from '../core/suggested-command.ts'
import { deliveryLabels, replicaLabels, showTag } from '../labels.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'

type Methods = typeof mqApi.methods
type Answer<Name extends keyof Methods> = Shown<ResponseOf<Methods[Name]>>

export function renderTopic(topic: Answer<'topic'>): string {
  return paragraphs(
    renderFields({
      topic: toWrittenTopic(topic.topic),
      messages: topic.messageTotal,
      queues: topic.queueCount ?? '',
      access: describeClosure(topic),
      delayed: topic.delayedCount,
      half: topic.halfCount,
      'last message': formatInstant(topic.lastAt),
      backlog: formatBytes(topic.backlogBytes),
      version: topic.version,
      problem: topic.shortage,
    }),
    renderGroups(topic.groups),
    section(
      'Uncommitted messages',
      renderTable(topic.halves, {
        columns: { id: (one) => one.id, sent: (one) => formatInstant(one.at) },
      }),
    ),
  )
}

/** Empty for an open topic. */
export function describeClosure({ topic, closedTo }: Answer<'topics'>[number]): string {
  if (closedTo === undefined) return ''
  const clients = closedTo === 'both' ? 'producers and consumers' : closedTo
  return `closed to ${clients}; to open it: ${suggestCommand('open', toWrittenTopic(topic))}`
}

export function renderDeadLetters(
  { count, items, next }: Answer<'dead'>,
  { topic, group }: { topic: string; group: string },
): string {
  if (count === 0) return 'No dead letters.'
  return paragraphs(
    renderTable(items, {
      columns: {
        offset: (one) => `@${one.offset}`,
        time: (one) => formatInstant(one.at),
        attempts: (one) => one.attempt,
        tag: (one) => showTag(one.tag),
        keys: (one) => one.keys.join(),
        body: bodyOf,
      },
      footnote: ({ offset, reason }) => `@${offset}: ${reason}`,
    }),
    next !== undefined && `For the next page, add --from @${next}`,
    `${items.length} of ${several(count, 'dead letter')}. To send all back: settee mq redrive ${quoteArgument(topic)} ${quoteArgument(group)}`,
  )
}

/** In a terminal, the tag, keys and body are each cut to the width of a line. A pipe gets all. */
export function renderMessage(message: MessageView): string {
  const { at, offset, tag, keys } = message
  const body = bodyOf(message).replaceAll(/\n\s*/g, ' ').trim()
  const cut = (text: string): string =>
    process.stdout.isTTY && text.length > lineWidth ? `${text.slice(0, lineWidth)}…` : text
  const fields = [
    formatInstant(at),
    `@${offset}`,
    tag && `[${cut(showTag(tag))}]`,
    cut(keys.join()),
    cut(body),
  ]
  return fields
    .filter((field) => field !== '')
    .join('  ')
    .replaceAll('\n', ' ')
}

function bodyOf({ body, encoding, isCut, problem }: MessageView): string {
  if (problem !== '') return `(unreadable: ${problem})`
  // A carriage return would let a body overwrite the start of the line.
  return `${encoding === 'hex' ? '0x' : ''}${body.replaceAll(/\r\n?/g, '\n')}${isCut ? '…' : ''}`
}

export function renderGroups(groups: readonly GroupView[]): string {
  const filterLines = groups.flatMap(({ topic, group, filters = [] }) =>
    filters.map((one) =>
      printableLine(`${quoteName(group)} in ${quoteName(toWrittenTopic(topic))}: ${one}`),
    ),
  )
  const pauses = new Set(
    groups.flatMap(({ pausedBy, topic, group }) =>
      pausedBy ? `  ${describePause(pausedBy, toWrittenTopic(topic), group)}` : [],
    ),
  )
  return paragraphs(
    renderGroupTable(groups),
    section('Paused', [...pauses].join('\n')),
    section('Filters', filterLines.join('\n')),
  )
}

function renderGroupTable(groups: readonly GroupView[]): string {
  return renderTable(groups, {
    columns: {
      topic: (one) => toWrittenTopic(one.topic),
      group: (one) => one.group,
      lag: (one) => one.lag,
      oldest: (one) => (one.lag === 0 ? null : formatAge(one.lagMs)),
      'in flight': (one) => one.leasedCount,
      retrying: (one) => one.retryingCount,
      dead: (one) => one.deadCount,
      consumers: (one) => one.target || one.consumerCount || 'none',
    },
    uncut: ['topic', 'group'],
    optional: ['oldest', 'retrying', 'in flight'],
    empty: 'No group has subscribed yet.',
    footnote: ({ topic, group, failures: [first] }) =>
      first &&
      `${quoteName(group)} fails at ${quoteName(toWrittenTopic(topic))} @${first.offset}: ${first.reason}`,
  })
}

export function renderMessageDetail(
  message: MessageDetail,
  { skip = 0 }: { skip?: number } = {},
): string {
  const { id, state, offset, at, producer, tag, orderKey, xid, traceId, groups } = message
  const omittedCount = offset === null ? 0 : message.groupCount - skip - groups.length
  return paragraphs(
    renderFields({
      id,
      state: labelOf(state),
      offset,
      time: formatInstant(at),
      producer,
      tag: showTag(tag),
      keys: message.keys.join(', '),
      'order key': orderKey,
      xid,
      trace: traceId,
      properties: message.properties.map(({ name, value }) => `${name}=${value}`).join(' '),
    }),
    bodyOf(message).trimEnd(),
    ...groups.map(renderDelivery),
    omittedCount > 0 &&
      `${several(omittedCount, 'more group')} not shown; add --skip ${skip + groups.length}.`,
  )
}

/** What one group has done with a message. */
function renderDelivery({
  group,
  status,
  reason,
  leftMs,
  steps,
  mayLackSteps,
  awaitsNewCode,
  progress,
  lines = [],
}: GroupDelivery): string {
  const wait = status === 'retrying' && !awaitsNewCode ? ` in ${formatAge(leftMs)}` : ''
  const kindWidth = Math.max(0, ...steps.map(({ kind }) => labelOf(kind).length))
  return [
    `${group}: ${labelOf(status)}${wait}${reason && ` (${printableLine(reason)})`}`,
    ...(mayLackSteps ? ['  earlier steps may no longer be kept'] : []),
    ...steps.map((one) =>
      `  ${formatInstant(one.at)}  ${labelOf(one.kind).padEnd(kindWidth)}  ${printableLine(one.note)}`.trimEnd(),
    ),
    ...(progress ? [`  progress: ${progress.done} of ${progress.total}`] : []),
    ...(lines.length > 0 ? ['  log:'] : []),
    ...lines.map(({ at, text }) => `    ${formatInstant(at)}  ${printableLine(text)}`),
  ].join('\n')
}

function labelOf(value: string): string {
  return formatLabel(deliveryLabels, 'is', value)
}

export function renderReplicas(replicas: Answer<'replicas'>): string {
  return renderTable(replicas, {
    columns: {
      node: (one) => one.node,
      state: (one) => formatLabel(replicaLabels, 'replica', one.state),
    },
    empty:
      'The queue has no replicas, because this control plane is a single node or has its messages in the database.',
    footnote: ({ node, problem }) => problem && `${node}: ${problem}`,
  })
}
