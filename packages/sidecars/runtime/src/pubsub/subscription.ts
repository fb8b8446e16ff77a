/** Checks a subscription, whether it comes from the application, from a file or from a stream. */
import { toQueueName } from '@settee/access/internal'
import { messageOf } from '@settee/kit/internal'
import type { RelayOptions } from '@settee/mq/internal/relay'
import * as v from 'valibot'
import type { SubscriptionStatus } from '../block.ts'
import type { ComponentMap } from '../config/components.ts'
import { formerNameOf, numericName } from '../config/spec-values.ts'
import { badOption } from '../errors.ts'
import { readDurationMs } from '../protocol/times.ts'
import { consumerOptionNames, type PubsubComponent } from './component.ts'
import { parseMatch, type Match } from './match.ts'
import { readFlag } from './publisher.ts'

export interface Subscription extends SubscriptionStatus {
  readonly component: PubsubComponent
  /** The condition of each rule; undefined for the default route. */
  readonly matches: readonly (Match | undefined)[]
  readonly isRaw: boolean
  /** A failure of this attempt, or of a later one, sends the event to `deadLetterTopic`. */
  readonly lastAttempt: number
  readonly options: RelayOptions
}

const text = v.nullish(v.string(), '')
const rule = v.object({ match: text, path: text })
const fields = {
  pubsubname: text,
  /** Dapr ignores the case of names, and the SDKs use both spellings. */
  pubsubName: text,
  topic: v.pipe(v.string(), v.nonEmpty()),
  route: text,
  routes: v.nullish(v.object({ rules: v.nullish(v.array(rule), []), default: text }), {}),
  deadLetterTopic: text,
  metadata: v.nullish(
    v.record(v.string(), v.union([v.string(), v.number(), v.boolean(), numericName])),
    {},
  ),
  bulkSubscribe: v.nullish(v.object({ enabled: v.nullish(v.boolean()) }), {}),
}
/** SDKs add fields of their own, but an unknown field in a file is a typing error. */
const schemas = { file: v.strictObject(fields), sdk: v.object(fields) }

const optionNames = [...consumerOptionNames, 'rawPayload', 'isRawPayload']
/** With a dead-letter topic, the queue allows further attempts in case that the forwarding fails. */
const spareAttempts = 16

export interface SubscriptionSource {
  readonly type: Subscription['type']
  /** For messages, such as the path of the file. */
  readonly origin: string
  /** Whether events can be delivered without a path, as over gRPC. */
  readonly mayLackRoute: boolean
}

/** @throws SETTEE_RUNTIME_BAD_OPTION. */
export function readSubscription(
  input: unknown,
  source: SubscriptionSource,
  components: ComponentMap<PubsubComponent>,
  appId: string,
): Subscription {
  const { type, origin, mayLackRoute } = source
  const result = v.safeParse(type === 'DECLARATIVE' ? schemas.file : schemas.sdk, input)
  if (!result.success) {
    const [issue] = result.issues
    throw badOption(
      `a subscription ${origin} is invalid at ${v.getDotPath(issue)}: ${issue.message}`,
    )
  }
  const { topic, deadLetterTopic, routes, route, bulkSubscribe, metadata } = result.output
  try {
    const component = components.get(result.output.pubsubname || result.output.pubsubName, '')
    component.checkAccess('subscribe', topic)
    if (deadLetterTopic !== '') component.checkAccess('publish', deadLetterTopic)
    if (deadLetterTopic === topic) throw badOption('deadLetterTopic must be another topic')
    if (/[*#+]/.test(topic)) throw badOption('wildcards are not supported; name each topic')
    if (bulkSubscribe.enabled) throw badOption('bulkSubscribe is not supported; raise concurrency')
    const path = routes.default || route
    const hasDefault = path !== '' || (mayLackRoute && routes.rules.length === 0)
    const rules = hasDefault ? [...routes.rules, { match: '', path }] : routes.rules
    if (rules.length === 0) throw badOption('it has no route')
    const matches = rules.map(({ match }) => (match.trim() === '' ? undefined : parseMatch(match)))
    const options = readOptions(component, metadata, appId, deadLetterTopic !== '')
    return {
      component,
      pubsubName: component.name,
      topic,
      rules,
      deadLetterTopic,
      type,
      matches,
      ...options,
    }
  } catch (error) {
    throw badOption(`the subscription to "${topic}" ${origin} is refused: ${messageOf(error)}`)
  }
}

function readOptions(
  component: PubsubComponent,
  metadata: Readonly<Record<string, unknown>>,
  appId: string,
  hasDeadLetterTopic: boolean,
): Pick<Subscription, 'isRaw' | 'lastAttempt' | 'options'> {
  const given = new Map(component.metadata)
  let formerGroup: string | undefined
  for (const [name, value] of Object.entries(metadata)) {
    if (name.toLowerCase() === 'consumerid') formerGroup = formerNameOf(value)
    if (!optionNames.some((known) => known.toLowerCase() === name.toLowerCase()))
      throw badOption(`the metadata "${name}" is not one of ${optionNames.join(', ')}`)
    given.set(name.toLowerCase(), String(value))
  }
  const group = (given.get('consumerid') || appId).replaceAll('{appID}', appId)
  if (group.includes('{')) throw badOption(`consumerID "${group}" may contain only {appID}`)
  const offset = given.get('initialoffset') ?? 'oldest'
  if (!['oldest', 'newest'].includes(offset))
    throw badOption(`initialOffset must be oldest or newest, not "${offset}"`)
  const [attempts, delay] = [given.get('maxattempts'), given.get('retrydelay')]
  if (!/^[1-9]\d*$/.test(attempts ?? '1')) throw badOption('maxAttempts must be a positive integer')
  const lastAttempt = Number(attempts ?? 1)
  const maxAttempts = hasDeadLetterTopic ? lastAttempt + spareAttempts : attempts && lastAttempt
  return {
    isRaw: readFlag('rawPayload', given.get('rawpayload') ?? given.get('israwpayload')),
    lastAttempt,
    options: {
      group: toQueueName(group),
      ...(formerGroup && { formerGroup: toQueueName(formerGroup) }),
      from: offset === 'newest' ? 'now' : 'oldest',
      ...(given.has('concurrency') && { concurrency: Number(given.get('concurrency')) }),
      ...(maxAttempts && { maxAttempts }),
      ...(delay && { backoff: { minMs: readDurationMs('retryDelay', delay) } }),
    },
  }
}
