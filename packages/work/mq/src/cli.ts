/** `settee mq`. */
import { formatInstant, quoteName, renderFields, renderKeyChanges } from '@settee/boot/internal/cli'
import { renderTable, type MethodCommand, type ModuleCli } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import type { mqApi } from './api.ts'
import { confirmDeadLetters, confirmReports } from './cli/bulk.ts'
import { completeRequests } from './cli/complete-requests.ts'
import { pruneCommand } from './cli/leftovers.ts'
import { halfCommands } from './cli/halves.ts'
import { moveCommand, renderStore } from './cli/move.ts'
import { renderDamagedFiles, renderLost } from './cli/render-damage.ts'
import { describeClosure, renderDeadLetters, renderGroups, renderMessage } from './cli/render.ts'
import { renderMessageDetail, renderReplicas, renderTopic } from './cli/render.ts'
import { tailCommand } from './cli/tail.ts'
import { showTag } from './labels.ts'
import { toWrittenTopic } from './protocol/topic-name.ts'

export { renderDamagedFiles, renderLost }

type Methods = typeof mqApi.methods

const send: MethodCommand<Methods['send']> = {
  completeRequests,
  render({ id, offset, groupCount, isDuplicate }, { topic }) {
    const position = offset === null ? 'for later delivery' : `at @${offset}`
    const result = isDuplicate
      ? `Nothing was stored: ${quoteName(topic)} already has a message with the id ${id}.`
      : `Sent ${id} to ${quoteName(topic)}, ${position}.`
    return result + (groupCount === 0 ? ' No group subscribes to this topic yet.' : '')
  },
}

export const cli: ModuleCli<Methods> = {
  summary: 'The message queue: topics, groups, messages and dead letters.',
  methods: {
    topics: {
      name: 'list',
      render: (topics) =>
        renderTable(topics, {
          columns: {
            topic: (one) => toWrittenTopic(one.topic),
            messages: (one) => one.messageTotal,
            groups: (one) => one.groupCount,
            delayed: (one) => one.delayedCount,
            half: (one) => one.halfCount,
            'last message': (one) => formatInstant(one.lastAt),
          },
          empty: 'No topics.',
          footnote: (one) =>
            one.closedTo && `${quoteName(toWrittenTopic(one.topic))} is ${describeClosure(one)}`,
        }),
    },
    topic: { name: 'show', render: renderTopic },
    lag: { render: renderGroups },
    messages: {
      completeRequests,
      render: ({ items, next, end }) =>
        [
          ...items.map(renderMessage),
          ...(next < end ? [`For more messages, use --from @${next}.`] : []),
        ].join('\n') || 'No messages.',
    },
    message: { render: renderMessageDetail },
    send,
    replay: {
      completeRequests,
      render: ({ offset, count }, { group, dryRun }) =>
        `${quoteName(group)} ${dryRun ? 'would' : 'will'} receive up to ${several(count, 'message')} again, starting at @${offset}.`,
    },
    skip: {
      completeRequests,
      render: ({ offset, count }, { group, dryRun }) =>
        `${quoteName(group)} ${dryRun ? 'would skip' : 'skips'} up to ${several(count, 'message')}, all before @${offset}.`,
    },
    dead: {
      name: 'dead-letters',
      completeRequests,
      render: renderDeadLetters,
    },
    revive: {
      ...confirmDeadLetters('redrive'),
      name: 'redrive',
      render: ({ count }, { group }) =>
        `Sent ${several(count, 'dead letter')} back to ${quoteName(group)}.`,
    },
    discard: {
      ...confirmDeadLetters('discard'),
      render: ({ count }, { group }) =>
        `Discarded ${several(count, 'dead letter')} of ${quoteName(group)}.`,
    },
    subscribe: {
      render: ({ topic, group, tags, filters, maxAttempts, minBackoffMs, maxBackoffMs, target }) =>
        renderFields({
          topic: toWrittenTopic(topic),
          group,
          ...(filters
            ? { filter: filters.join(' OR ') }
            : { tags: tags.map(showTag).join(', ') || '*' }),
          'max attempts': maxAttempts,
          backoff: `${minBackoffMs} to ${maxBackoffMs} ms`,
          target: target || 'none',
        }),
    },
    unsubscribe: {
      render: ({ count }, { group }) =>
        `Removed the group ${quoteName(group)}, with ${several(count, 'unfinished or dead message')}.`,
    },
    declare: {
      render: ({ version, changes }, { topic, dryRun }) =>
        [
          dryRun ? 'Nothing was changed.' : `${quoteName(topic)} is now at version ${version}.`,
          ...renderKeyChanges(changes),
        ].join('\n'),
    },
    remove: { render: ({ topic }) => `Removed the topic ${quoteName(toWrittenTopic(topic))}.` },
    setQueues: {
      render: ({ queueCount, previousCount }, { topic }) =>
        `The topic ${quoteName(topic)} has ${several(queueCount, 'queue')}.` +
        (queueCount > (previousCount ?? queueCount)
          ? '\nOrder keys with stored messages keep their queues.'
          : ''),
    },
    resume: {
      render: ({ isChanged }, { group }) =>
        `The group ${quoteName(group)} ${isChanged ? 'is no longer' : 'was not'} paused.`,
    },
    open: {
      render: ({ isChanged }, { topic }) =>
        `The topic ${quoteName(topic)} ${isChanged ? 'is open. Remoting clients notice within a minute' : 'was already open'}.`,
    },
    ...halfCommands,
    prune: pruneCommand,
    dismiss: { ...confirmReports, render: ({ count }) => `Closed ${several(count, 'incident')}.` },
    store: { render: renderStore },
    move: moveCommand,
    replicas: { render: renderReplicas },
    acceptLoss: { render: renderReplicas },
    lost: {
      render: (report) => [...renderDamagedFiles(report.files), ...renderLost(report)].join('\n'),
    },
    quarantine: {
      render: (report, { dryRun }) =>
        report.files.length + report.lostCount === 0
          ? 'No damage was found.'
          : [
              ...renderDamagedFiles(report.files),
              ...renderLost(report),
              dryRun ? 'Nothing was changed.' : `The damaged bytes are kept in ${report.keptIn}.`,
            ].join('\n'),
    },
  },
  commands: [tailCommand],
}
