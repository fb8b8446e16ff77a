/** What operators have set for topics and groups with `mqadmin`. Each is an attribute with JSON. */
import { mqError } from '../errors.ts'
import { wholeQueue } from './attributes.ts'
import type { QueueState } from './state.ts'
import type { Policy } from './subscription.ts'

/** @format */
export interface TopicOptions {
  /** A combination of {@link permBits}. */
  readonly perm: number
  /** Whether its queues are order keys, as with `--remoting.ordered-topics`. */
  readonly isOrdered: boolean
  /** The only type that gRPC producers may send; empty for all. */
  readonly messageType: string
}

/** @format */
export interface GroupOptions {
  readonly isPaused: boolean
  readonly mayBroadcast: boolean
  /** For all its subscriptions, also later ones. */
  readonly policy: Partial<Policy>
}

const permBits = { write: 2, read: 4 } as const
export const defaultTopicOptions: TopicOptions = { perm: 6, isOrdered: false, messageType: '' }
/** The attribute of a topic. @format */
export const topicOptionsName = 'options'
/** The attribute of a topic whose number of queues an operator has chosen. @format */
export const pinnedCountName = 'queues-pinned'
/** With a group's name, an attribute of the queue. @format */
export const groupOptionsPrefix = 'options of '

/** Saves the parsing for each message. Few different values exist. */
const parsedOptions = new Map<string, unknown>()
const maxParsedCount = 256

function parse<Options>(text: string | undefined): Options | undefined {
  if (text === undefined) return undefined
  if (parsedOptions.size > maxParsedCount) parsedOptions.clear()
  if (!parsedOptions.has(text)) parsedOptions.set(text, JSON.parse(text))
  return parsedOptions.get(text) as Options
}

export function topicOptionsOf({ topics, attributes }: QueueState, name: string): TopicOptions {
  const topic = topics.get(name)
  return parse(topic && attributes.get(topic.id, topicOptionsName)) ?? defaultTopicOptions
}

export function groupOptionsOf(state: QueueState, group: string): GroupOptions | undefined {
  return parse(state.attributes.get(wholeQueue, groupOptionsPrefix + group))
}

/** @throws SETTEE_MQ_FULL, so that the messages of committed transactions wait, as for a full topic. */
export function checkWritable(state: QueueState, topic: string): void {
  if ((topicOptionsOf(state, topic).perm & permBits.write) !== 0) return
  throw mqError(
    'SETTEE_MQ_FULL',
    `an operator has closed topic "${topic}" to producers; open it with mqadmin updateTopicPerm -p 6`,
    { details: { response: 'NO_PERMISSION', status: 'FORBIDDEN' } },
  )
}

/** Returns the reason if a group must get no messages of a topic. */
export function findPause(state: QueueState, topic: string, group: string): string | undefined {
  if ((topicOptionsOf(state, topic).perm & permBits.read) === 0)
    return `an operator has closed topic "${topic}" to consumers; open it with mqadmin updateTopicPerm -p 6`
  if (groupOptionsOf(state, group)?.isPaused)
    return `an operator has paused group "${group}"; resume it with mqadmin updateSubGroup -s true`
  return undefined
}
