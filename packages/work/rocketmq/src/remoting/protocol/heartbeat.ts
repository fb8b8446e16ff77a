/** The body of a heartbeat, in which a client lists its groups and subscriptions. */
import { badOption } from '@settee/mq/internal/protocol'
import * as v from 'valibot'
import { decodeJsonBody, type Frame } from './frame.ts'

export interface SubscriptionData {
  readonly topic: string
  /** `*`, tags separated by `||`, or an SQL expression. */
  readonly subString: string
  /** `TAG` or `SQL92`. */
  readonly expressionType: string
  /** The time of the subscription by the client's clock. The Go client counts nanoseconds. */
  readonly subVersion: number
}

export interface ConsumerData {
  readonly groupName: string
  /** `CONSUME_PASSIVELY` for a push consumer, `CONSUME_ACTIVELY` for a pull consumer. */
  readonly consumeType: string
  readonly isBroadcast: boolean
  /** Such as `CONSUME_FROM_LAST_OFFSET`. */
  readonly consumeFromWhere: string
  readonly subscriptions: readonly SubscriptionData[]
}

export interface Heartbeat {
  readonly clientId: string
  readonly producerGroups: readonly string[]
  readonly consumers: readonly ConsumerData[]
}

/** The C++ client sends enumerations as numbers. */
const enumeration = (...names: string[]) =>
  v.pipe(
    v.nullish(v.union([v.string(), v.number()]), 0),
    v.transform((value) => (typeof value === 'string' ? value : (names[value] ?? ''))),
  )
const listOf = <Item extends v.GenericSchema>(item: Item) => v.nullish(v.array(item), [])

export const subscriptionSchema: v.GenericSchema<unknown, SubscriptionData> = v.object({
  topic: v.string(),
  subString: v.nullish(v.string(), '*'),
  expressionType: v.pipe(
    v.nullish(v.string(), ''),
    v.transform((type) => type || 'TAG'),
  ),
  subVersion: v.pipe(v.nullish(v.union([v.number(), v.string()]), 0), v.transform(Number)),
})

const heartbeatSchema = v.object({
  clientID: v.string(),
  producerDataSet: listOf(v.object({ groupName: v.string() })),
  consumerDataSet: listOf(
    v.object({
      groupName: v.string(),
      consumeType: enumeration('CONSUME_ACTIVELY', 'CONSUME_PASSIVELY'),
      messageModel: v.nullish(v.union([v.string(), v.number()]), ''),
      consumeFromWhere: enumeration('CONSUME_FROM_LAST_OFFSET'),
      subscriptionDataSet: listOf(subscriptionSchema),
    }),
  ),
})

/** @throws SETTEE_MQ_BAD_OPTION. */
export function decodeHeartbeat(request: Frame): Heartbeat {
  const result = v.safeParse(heartbeatSchema, decodeJsonBody(request), { abortEarly: true })
  if (!result.success)
    throw badOption(`the heartbeat has no valid ${v.getDotPath(result.issues[0]) ?? 'body'}`)
  const { clientID, producerDataSet, consumerDataSet } = result.output
  return {
    clientId: clientID,
    producerGroups: producerDataSet.map(({ groupName }) => groupName),
    consumers: consumerDataSet.map(({ messageModel, subscriptionDataSet, ...rest }) => ({
      ...rest,
      // Java writes BROADCASTING, Go BroadCasting and C++ 0.
      isBroadcast: /^(?:broadcasting|0)$/i.test(String(messageModel)),
      subscriptions: subscriptionDataSet,
    })),
  }
}
