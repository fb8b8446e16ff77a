/** Stable codes for the queue's messages that are stored or sent as text and that the console translates. */
import { defineMessageCatalog } from '@settee/kit/internal/messages'

export const mqMessages = defineMessageCatalog({
  'mq.topicNotFound': {
    text: 'topic "{name}" does not exist',
    former: ['there is no topic {name}'],
  },
  'mq.moreThanShown': {
    text: 'nothing was changed, because {count} would be affected, not {maxCount}; check them again',
  },
  'mq.noLongerDead': { text: 'none of these messages is a dead letter any more' },
  'mq.groupNotFound': { text: 'topic "{topic}" has no group "{group}"' },
  'mq.messageNotFound': {
    text: 'topic "{name}" has no message {id}; it may have been removed',
    former: ['{name} has no message {id}, or not any more'],
  },
  'mq.messageCancelled': {
    text: 'message {id} of topic "{name}" was recalled or rolled back',
    former: ['{name} has no message {id}: it was recalled or rolled back'],
  },
  'mq.messageNotFoundYet': {
    text: 'message {id} was not found in topic "{name}" so far, and {count} messages have not been searched; try again to search older messages',
  },
  'mq.searchIncomplete': {
    text: 'search again to include older messages',
    former: ['each search goes further back'],
  },

  // What incidents and refusals advise.
  'mq.groupPaused': { text: 'an operator has paused group "{group}"; resume it with `{command}`' },
  'mq.closedToConsumers': {
    text: 'an operator has closed topic "{topic}" to consumers; open it with `{command}`',
  },
  'mq.closedToProducers': {
    text: 'an operator has closed topic "{topic}" to producers; open it with `{command}`',
  },
  'mq.inspectUnpublished': { text: 'look at its delayed and half messages with `{command}`' },
  'mq.catchUp': {
    text: 'let group "{group}" catch up, or run `{command}` if it is no longer used',
  },
  'mq.catchUpBeforeRelease': {
    text: 'let group "{group}" catch up before the queue releases it, or run `{command}` if it is no longer used',
  },
  'mq.pruneFamily': {
    text: "list the unused ones with `settee mq prune '{family}' --dry-run` and then remove them",
  },
  'mq.decideHalves': { text: 'decide them with `settee mq halves` and `settee mq end-halves`' },
  'mq.recallDelayed': { text: 'recall those that are obsolete' },
  'mq.shortenIdRetention': { text: 'shorten --mq.id-retention' },
  'mq.endDeadLetters': { text: 'redrive or discard what `{command}` lists' },
  'mq.stopConsumers': { text: 'stop the consumers that it does not need' },
  'mq.stopClients': { text: 'shut down the clients that it no longer uses' },
  'mq.stopTransfers': { text: 'copy no further topics of it' },

  // The reasons why an attempt failed. The first three mark a message as a suspect, so
  // core/suspects.ts depends on the text of `mq.leaseExpired` (kit's `expiredReason`) and on the
  // prefix of the two `mq.consumerLost…` texts.
  'mq.leaseExpired': { text: 'its consumer has not acknowledged it in time' },
  'mq.consumerLost': { text: 'its consumer was lost: {error}' },
  'mq.consumerLostWithOthers': {
    text: 'its consumer was lost: another message may have been the cause',
    former: ['its consumer was lost: it had other messages too'],
  },
  'mq.tagNotConsumed': {
    text: 'the tags of the group changed after the message was sent, and no consumer accepts the tag "{tag}" now',
    former: [
      'it was sent before the tags of the group changed, and no consumer takes the tag {tag} now',
    ],
  },
  'mq.untaggedNotConsumed': {
    text: 'the tags of the group changed after the message was sent, and no consumer accepts untagged messages now',
    former: [
      'it was sent before the tags of the group changed, and no consumer takes messages without a tag now',
    ],
  },
  'mq.filterNotMatched': {
    text: 'the filter of the group changed after the message was sent, and no consumer accepts the message now',
  },
  'mq.unreadable': {
    text: 'the message cannot be read: {error}',
    former: ['it cannot be read: {error}'],
  },
  'mq.quarantined': {
    text: 'the message was damaged on disk and has been quarantined',
    former: ['its bytes were damaged on the disk, and are in quarantine'],
  },
  'mq.listenerFailed': {
    text: 'the message listener of the consumer failed',
    former: ['its listener has failed'],
  },
  'mq.rejectedByConsumer': {
    text: 'the consumer sent the message to the dead-letter queue',
    former: ['its consumer has given it up'],
  },
  'mq.responseLost': {
    text: 'the message did not reach its consumer, and may be too large for it',
    former: ['it has not reached its consumer, for whom it may be too large'],
  },
})
