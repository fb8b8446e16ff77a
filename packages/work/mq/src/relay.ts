/**
 * Internal exports for `@settee/runtime`, which relays messages to an application in another
 * language, and for `@settee/gateway`, which relays them to another site. They are not a stable API.
 */
import type { AppContext } from '@settee/boot/internal'
import { planOf, type ConsumeOptions } from './client/consume.ts'
import { Consumer, type Handler } from './client/consumer.ts'
import { chooseGroupAtStart } from './client/former-group.ts'
import { FrameEngine } from './client/frame-engine.ts'
import { withHoldOptions, type HoldOptions } from './client/held-group.ts'
import { linkOf } from './client/link.ts'
import { decodeBody } from './client/decode-body.ts'
import { topic } from './client/topic.ts'
import { mqError } from './errors.ts'
import { checkText, type Envelope } from './protocol/message.ts'

export { OutcomeError } from './client/outcomes.ts'
export { comparedProperties, retryId, type RelaySendOptions } from './client/producer.ts'
export { toPlainJson } from './client/exact-json.ts'
export { isSamePosition, noPosition, position, siteGroupPrefix } from './core/position.ts'
export type { Position } from './core/position.ts'
export { checkImported, toStrict } from './protocol/lenient-message.ts'
export {
  blankEnvelope,
  checkEnvelope,
  envelope,
  isValid,
  type Envelope,
} from './protocol/message.ts'
export { transferItems, type ExportBatch, type TransferItem } from './protocol/transfer.ts'

export type Transfers = Pick<FrameEngine, 'exportMessages' | 'importMessages'>

/** @throws SETTEE_MQ_UNSUPPORTED if the process uses RocketMQ. */
export function transfersOf(ctx: AppContext): Transfers {
  const { engine } = linkOf(ctx)
  if (engine instanceof FrameEngine) return engine
  throw mqError(
    'SETTEE_MQ_UNSUPPORTED',
    'only topics of the embedded queue can cross between sites; unset --mq.rocketmq',
  )
}

/** Whether the topic has a message with this id; false if the queue cannot tell. */
export async function hasMessage(ctx: AppContext, topicName: string, id: string): Promise<boolean> {
  return (await linkOf(ctx).engine.hasId?.(topicName, id)) ?? false
}

/**
 * Returns a function that lists the topics with the prefix that this process may consume. Each call
 * but the first waits a few seconds for a change.
 * @throws SETTEE_MQ_UNSUPPORTED if the process uses RocketMQ.
 */
export function createTopicLister(
  ctx: AppContext,
  prefix: string,
): (signal: AbortSignal) => Promise<readonly string[]> {
  const { engine } = linkOf(ctx)
  if (!(engine instanceof FrameEngine))
    throw mqError('SETTEE_MQ_UNSUPPORTED', 'wildcards need the embedded queue; name each topic')
  let lastDigest = ''
  return async (signal) => {
    const { names, digest } = await engine.listTopics(prefix, lastDigest, signal)
    lastDigest = digest
    return names
  }
}

export interface RelayedBody {
  /** Decompressed, but not decoded. */
  readonly bytes: Uint8Array
  readonly producer: string
}

export type Relay = Pick<Consumer<RelayedBody>, 'start' | 'stop'>

export interface RelayOptions extends Omit<
  ConsumeOptions,
  'broadcast' | 'onFailure' | 'limit' | 'limitKey'
> {
  readonly group: string
  /** Used in place of `group` if only this group exists. */
  readonly formerGroup?: string
  /** For a new group that the queue holds, because it suspects a rename. */
  readonly hold?: HoldOptions
}

/**
 * Creates a consumer that the caller starts and stops at any time.
 * @throws SETTEE_MQ_BAD_OPTION.
 */
export function createRelay(
  ctx: AppContext,
  topicName: string,
  { formerGroup, hold, ...options }: RelayOptions,
  handler: Handler<RelayedBody>,
  onReceiveError?: (error: unknown) => void,
): Relay {
  const { group } = options
  checkText('group', group)
  const source = topic<RelayedBody>(topicName, { format: 'bytes' })
  const decode = (message: Envelope): RelayedBody => ({
    bytes: decodeBody(source, message) as Uint8Array,
    producer: message.producer,
  })
  const plan = planOf(options)
  const link = { ...linkOf(ctx), decode, onReceiveError }
  const engine = hold ? withHoldOptions(link.engine, hold, ctx.log) : link.engine
  const create = (name: string): Relay =>
    new Consumer(ctx, { ...link, engine }, source, { ...plan, group: name }, handler)
  if (formerGroup === undefined) return create(group)
  const names = { topic: topicName, group, formerGroup }
  return chooseGroupAtStart(ctx, link.engine, names, { create, onError: onReceiveError })
}
