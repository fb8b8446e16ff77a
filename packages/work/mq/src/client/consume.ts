/** `consume`: the module that adds a message consumer to an application. */
import {
  applicationContext,
  defineModule,
  handlerWrappersOf,
  isFromContext,
} from '@settee/boot/internal'
import type { AppContext, FromContext, Module } from '@settee/boot/internal'
import {
  backoffOption,
  checkOptionNames,
  countRange,
  durationRange,
  hash53,
  numberOptions,
} from '@settee/kit/internal'
import type { BackoffOptions, OptionNames } from '@settee/kit/internal'
import type { Limit } from '@settee/scheduler/internal/permits'
import { badOption } from '../errors.ts'
import { defaultBackoff, defaultOwnTerms, maxLeaseOrDelayMs } from '../protocol/engine.ts'
import { maxReceiveCount, onDeadLetterValues, type OwnTerms } from '../protocol/engine.ts'
import { checkText, isValid } from '../protocol/message.ts'
import type { Consumer, FailureHandler, Handler, Plan, Source } from './consumer.ts'
import { linkOf, queueSettings, settings } from './link.ts'
import { checkTopic, type Topic } from './topic.ts'

/** Options of {@link consume}. */
export interface ConsumeOptions<Body = unknown> {
  /**
   * The consumer group. Every group receives every message, and within a group each message goes to
   * one consumer. Default: the application's name. Such a group waits with an incident if the
   * topic already has one that it may be a new name of; naming the group says that it is new.
   */
  readonly group?: string
  /**
   * Receive only messages with one of these tags. A new deployment may change them. Default: all
   * messages.
   */
  readonly tags?: readonly string[]
  /**
   * Receive only messages whose properties match this SQL92 expression, such as
   * `region = 'eu' AND TAGS IN ('paid', 'refunded')`. It replaces `tags`, and a new deployment may
   * change it. With an invalid expression, the application does not start.
   */
  readonly filter?: string
  /**
   * Every running instance receives every message that is sent after its start. A failed message is
   * retried by that instance, and is logged and skipped after the last attempt. Default false.
   */
  readonly broadcast?: boolean
  /**
   * The maximum number of handlers that run concurrently in this process, at most 1,024. Default
   * 16.
   */
  readonly concurrency?: number
  /**
   * The number of attempts before a message becomes a dead letter. Default: the group's current
   * value, initially 17.
   */
  readonly maxAttempts?: number
  /**
   * With `hold`, the default, a dead letter holds back the later messages of its `orderKey` until it
   * is redriven or discarded. With `continue` they are delivered, so a redrive changes their order.
   * RocketMQ always continues.
   */
  readonly onDeadLetter?: 'hold' | 'continue'
  /** Delays between attempts, up to 12 h. Default: 1,000 ms, doubling up to one hour. */
  readonly backoff?: Partial<BackoffOptions>
  /**
   * After this time the attempt fails and its signal aborts (within 500 ms). A message with an
   * `orderKey` is retried only after its handler has ended. Default 300,000.
   */
  readonly timeoutMs?: number
  /**
   * Where a new group starts: at the oldest retained message (the default), or with new messages.
   * With `broadcast`, it is where each instance starts, and the default is `now`.
   */
  readonly from?: 'oldest' | 'now'
  /**
   * Runs at least once for each message that has failed for good, even by a crash or a timeout. The
   * dead letter stays. Use `fromContext(...)` to create the function when the application starts.
   */
  readonly onFailure?: FailureHandler<Body> | FromContext<FailureHandler<Body>>
  /**
   * From `defineLimit`. Each attempt waits for a permit, which uses no attempt and does not count
   * towards `timeoutMs`. Jobs and steps with the same limit share its counts.
   */
  readonly limit?: Limit
  /** Returns the key under which the limit counts a message, such as its tenant. Default: one key. */
  readonly limitKey?: (body: Body) => string
}

const optionNames: OptionNames<ConsumeOptions> = {
  group: true,
  tags: true,
  filter: true,
  broadcast: true,
  concurrency: true,
  maxAttempts: true,
  onDeadLetter: true,
  backoff: true,
  timeoutMs: true,
  from: true,
  onFailure: true,
  limit: true,
  limitKey: true,
}

const numberRules = {
  concurrency: [16, { ...countRange, max: maxReceiveCount }],
  maxAttempts: [0, { ...countRange, max: 1_000_000 }],
  timeoutMs: [300_000, durationRange],
} as const

const subscriptionsKey = Symbol('subscriptions')

/**
 * Consumes a topic from the time the application has fully started until it stops. Each message is
 * handled at least once; with a barrier of `settee/tx`, its database work takes effect exactly
 * once. If the handler throws, the message is retried, and becomes a dead letter after the last
 * attempt, or at once after `refuse` or an error that is declared as final. A message whose body the
 * topic's schema rejects waits for a consumer that accepts it.
 *
 * ```ts
 * createApp({ name: 'mail' }).use(consume(orders, (order) => mail(order.user)))
 *
 * consume(orders, fromContext((ctx) => (order) => ctx.log.info(order.id)), { group: 'audit' })
 * ```
 *
 * @param handler the handler, or `fromContext(...)` to create it when the application starts.
 * @throws SETTEE_MQ_BAD_OPTION.
 */
export function consume<Body>(
  topic: Topic<Body>,
  handler: Handler<Body> | FromContext<Handler<Body>>,
  options: ConsumeOptions<NoInfer<Body>> = {},
): Module {
  const topicName = checkTopic(topic)
  const plan = planOf(options)
  const { onFailure, limit, limitKey } = options
  if (limitKey !== undefined && (limit === undefined || typeof limitKey !== 'function'))
    throw badOption('limitKey needs a limit, and must be a function such as (body) => body.tenant')
  if (onFailure !== undefined && typeof onFailure !== 'function' && !isFromContext(onFailure))
    throw badOption('onFailure must be a function, or the result of fromContext()')
  if (typeof handler !== 'function' && !isFromContext(handler))
    throw badOption('the handler must be a function, or the result of fromContext()')
  return defineModule({
    name: queueSettings.name,
    summary: queueSettings.summary,
    settings,
    create(ctx, { 'drain-limit': drainLimitMs }) {
      const { group = ctx.identity.name } = options
      checkGroup(ctx, group)
      if (options.broadcast !== true) claimSubscription(ctx, topicName, group)
      const queueConnection = linkOf(ctx)
      const handle = resolve(ctx, handler)
      const hooks = {
        wrappers: handlerWrappersOf(ctx),
        onFailure: onFailure && refuseFactory(resolve(ctx, onFailure)),
      }
      let createConsumer: () => Consumer<Body>
      let consumer: Consumer<Body>
      let stopped: Promise<void> | undefined
      const pause = (limitMs: number): Promise<void> =>
        (stopped ??= consumer.stop(Math.min(limitMs, drainLimitMs)))
      const resume = (): void => {
        stopped = undefined
        consumer = createConsumer()
        consumer.start()
      }
      return {
        pausing: { stage: 'work', pause, resume },
        // Only a process that consumes a topic loads the consumer.
        async start() {
          const { Consumer: Loaded } = await import('./consumer.ts')
          const groupSource = options.group === undefined ? 'application' : 'option'
          const own = { ...plan.own, groupSource, handlerHash: hashSource(handle) } as const
          const groupPlan = { ...plan, group, own }
          if (plan.filter !== undefined)
            (await import('../core/filter/parse.ts')).parseFilter(plan.filter)
          let source: Source = queueConnection
          if (options.broadcast === true) {
            const { openBroadcast } = await import('./broadcast.ts')
            const engine = await openBroadcast(ctx, queueConnection.engine, topicName, groupPlan)
            source = { ...source, engine, instance: `@${queueConnection.client.slice(-8)}` }
          }
          const limiter =
            limit &&
            new (await import('./limiter.ts')).Limiter(ctx, limit, limitKey, plan.concurrency)
          const fullPlan = { ...groupPlan, hooks: { ...hooks, limiter } }
          createConsumer = () => new Loaded(ctx, source, topic, fullPlan, refuseFactory(handle))
          consumer = createConsumer()
        },
        open: async () => consumer.start(),
        close: () => pause(drainLimitMs),
      }
    },
  })
}

/** @throws SETTEE_MQ_BAD_OPTION. */
export function planOf(
  options: ConsumeOptions<never>,
): Omit<Plan, 'group'> & { readonly own: OwnTerms } {
  checkOptionNames('consume()', options, optionNames, badOption)
  const { tags = [], filter, broadcast = false, from = broadcast ? 'now' : 'oldest' } = options
  if (typeof broadcast !== 'boolean') throw badOption('broadcast must be true or false')
  if (typeof tags !== 'object') throw badOption('tags must be an array of strings')
  for (const tag of tags) checkText('tag', tag)
  if (tags.includes('*'))
    throw badOption(
      'the tag "*" is not a wildcard and would match nothing; omit tags to receive all messages',
    )
  if (filter !== undefined && typeof filter !== 'string')
    throw badOption(`filter must be a SQL92 expression, such as "region = 'eu'"`, 'filter')
  if (filter !== undefined && tags.length > 0)
    throw badOption("set either tags or filter; a filter can test the tag: TAGS IN ('a', 'b')")
  if (!['oldest', 'now'].includes(from))
    throw badOption(`from must be "oldest" or "now", not "${from}"`)
  const { onDeadLetter = 'hold' } = options
  if (!onDeadLetterValues.includes(onDeadLetter))
    throw badOption(`onDeadLetter must be "hold" or "continue", not "${onDeadLetter}"`)
  const backoff = backoffOption('backoff', options.backoff, defaultBackoff, badOption)
  if (backoff.maxMs > maxLeaseOrDelayMs)
    throw badOption(`backoff.maxMs must be at most ${maxLeaseOrDelayMs}`)
  return {
    ...numberOptions('', options, numberRules, badOption),
    tags,
    ...(filter !== undefined && { filter }),
    backoff,
    startsAtEnd: from === 'now',
    own: { ...defaultOwnTerms, onDeadLetter, hasOnFailure: options.onFailure !== undefined },
  }
}

function resolve<Handle extends Function>(
  ctx: AppContext,
  given: Handle | FromContext<Handle>,
): Handle {
  return typeof given === 'function' ? given : given.create(applicationContext(ctx))
}

/** Returns 0 for a bound function, which does not show its source. */
function hashSource(handle: Handler<never>): number {
  const source = String(handle)
  return source.includes('[native code]') ? 0 : hash53(source)
}

function checkGroup(ctx: AppContext, group: string): void {
  if (group === ctx.identity.name && !isValid('group', group)) {
    throw badOption(
      `the application name "${group}" is not a valid group name; pass consume() a { group } of letters, digits, _ or -`,
      'group',
    )
  }
  checkText('group', group)
}

/**
 * Rejects a second handler for the same topic and group, because each would get half of the
 * messages.
 */
function claimSubscription(ctx: AppContext, topic: string, group: string): void {
  const claimedSubscriptions = ctx.share(subscriptionsKey, () => ({
    value: new Set<string>(),
    instance: {},
  }))
  if (claimedSubscriptions.has(`${topic}/${group}`)) {
    throw badOption(
      `topic "${topic}" is consumed twice by group "${group}"; give each handler its own group`,
    )
  }
  claimedSubscriptions.add(`${topic}/${group}`)
}

/**
 * Rejects a handler that returns a function. If `(ctx) => handler` were passed without
 * `fromContext`, every message would otherwise be acknowledged without being handled.
 */
function refuseFactory<Args extends unknown[]>(handle: (...args: Args) => unknown): typeof handle {
  return (...args) => {
    const result = handle(...args)
    if (typeof result !== 'function') return result
    throw badOption(
      'the handler returned a function; to receive the context, use fromContext((ctx) => handler)',
    )
  }
}
