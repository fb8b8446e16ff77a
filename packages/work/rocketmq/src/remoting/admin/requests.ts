/** What the handlers of admin requests share: rights, the change log and the JSON of responses. */
import { groupOptionsPrefix, wholeQueue } from '@settee/mq/internal/broker'
import type { QueueState, Subscription, Topic } from '@settee/mq/internal/broker'
import { checkText, deadLetterTopicOf } from '@settee/mq/internal/protocol'
import type { ConsumerGroups } from '../groups/consumer-groups.ts'
import { brokerName, responseCodes } from '../protocol/codes.ts'
import { encodeJsonBody, readText, type Command, type Fields } from '../protocol/frame.ts'
import { groupOfRetryTopic } from '../queues.ts'
import type { BrokerAddresses } from '../server/broker-addresses.ts'
import type { Client } from '../server/client.ts'
import { refusal } from '../server/refusals.ts'
import type { ServerContext } from '../server/server-context.ts'
import type { Traffic } from './traffic.ts'

export interface AdminContext extends ServerContext {
  readonly groups: ConsumerGroups
  readonly addresses: BrokerAddresses
  readonly traffic: Traffic
}

export interface Effect {
  readonly message: string
  readonly before?: string
  readonly after?: string
}

export type QueueRow = readonly [topic: string, queueId: number, value: unknown]

export const success: Command = { code: responseCodes.SUCCESS }

export function jsonResponse(value: object): Command {
  return { ...success, body: encodeJsonBody(value) }
}

/** The keys of `offsetTable` are objects, as fastjson writes and expects them. That is not JSON. */
export function tableResponse(rows: readonly QueueRow[], rest: object = {}): Command {
  const items = rows.map(
    ([topic, queueId, value]) =>
      `${JSON.stringify({ brokerName, queueId, topic })}:${JSON.stringify(value)}`,
  )
  const start = JSON.stringify({ ...rest, offsetTable: {} }).slice(0, -2)
  return { ...success, body: Buffer.from(`${start}${items.join()}}}`) }
}

export function readName(fields: Fields, kind: 'topic' | 'group', field: string = kind): string {
  const name = readText(fields, field)
  checkText(kind, name)
  return name
}

export function requireTopic({ topics }: QueueState, name: string): Topic {
  const topic = topics.get(name)
  if (topic !== undefined) return topic
  const hint = name.startsWith(deadLetterTopicOf(''))
    ? '; `settee mq dead-letters` lists dead letters'
    : ''
  throw refusal('TOPIC_NOT_EXIST', `topic "${name}" does not exist${hint}`)
}

export function subscriptionsOf({ subscriptions }: QueueState, group: string): Subscription[] {
  return [...subscriptions.values()].filter((one) => one.group === group)
}

export function listGroups({ subscriptions, attributes }: QueueState): Set<string> {
  const configured = attributes.withPrefix(wholeQueue, groupOptionsPrefix).keys()
  return new Set([...subscriptions.values().map(({ group }) => group), ...configured])
}

/**
 * Decides who sees the figures of a topic, or under its retry topic those of a group: operators, and
 * whoever may use it. Create it before the handler's first `await`.
 */
export class Viewer {
  readonly #access: Client['access'] | undefined

  constructor(client: Client) {
    this.#access = client.findOperator?.() === undefined ? client.access : undefined
  }

  maySee(topic: string): boolean {
    return this.#check(topic) === undefined
  }

  require(topic: string): void {
    const denial = this.#check(topic)
    if (denial !== undefined) throw denial
  }

  #check(topic: string): Error | undefined {
    const group = groupOfRetryTopic(topic)
    if (group !== undefined) return this.#access?.checkGroup(group)
    const denial = this.#access?.check('consume', topic)
    return denial && this.#access?.check('send', topic) && denial
  }
}

/** Runs `work` between two entries of the change log, and waits until its records are on disk. */
export function recordChange(
  { ctx, broker }: ServerContext,
  change: { by: string; method: string; request: Record<string, unknown> },
  work: () => Promise<Effect> | Effect,
): Promise<Command> {
  const start = { ...change, why: '', module: 'mq', message: `mqadmin ${change.method}` }
  return ctx.changes.record(start, async () => {
    const effect = await work()
    await broker.store.durable()
    return { result: success, end: { before: '', after: '', undo: null, ...effect } }
  })
}

export function unsupportedOption(option: string, reason: string): Error {
  return refusal('INVALID_PARAMETER', `Settee does not support ${option}: ${reason}`)
}
