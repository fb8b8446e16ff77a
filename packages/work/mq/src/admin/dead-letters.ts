/** Lists, redrives and discards dead letters. */
import type { ApiHandlers } from '@settee/boot/internal'
import { oneLine, several } from '@settee/kit/internal'
import type { mqApi } from '../api.ts'
import { badOption, mqError } from '../errors.ts'
import { mqMessages } from '../message-catalog.ts'
import { nameTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import { awaitsNewCode } from '../server/unknown-bodies.ts'
import { checkCount } from './check-count.ts'
import { offsetOf, readAt } from './messages.ts'

type Handlers = Pick<ApiHandlers<typeof mqApi.methods>, 'dead' | 'revive' | 'discard'>
type Selection = Parameters<Handlers['revive']>[0]

const maxLoggedOffsets = 20

export function deadLetterHandlers(broker: Broker): Handlers {
  const { store } = broker
  return {
    async dead({ from = '@0', limit, bodyBytes, ...request }) {
      const { topic, leases } = broker.subscriptionOf(request.topic, request.group)
      const firstOffset = await offsetOf(store, topic, from)
      const count = leases.dead.size
      const diedBy = leases.dead.values().reduce((last, { dueMs }) => Math.max(last, dueMs), 0)
      const offsets = Float64Array.from(leases.dead.keys())
        .filter((offset) => offset >= firstOffset)
        .toSorted()
      const messages = await readAt(store, topic, offsets, bodyBytes, limit)
      const items = messages.flatMap((message) => {
        const task = leases.dead.get(message.offset!)
        return task ? { ...message, attempt: task.attempt, reason: oneLine(task.reason) } : []
      })
      const next = offsets.find((offset) => offset > (messages.at(-1)?.offset ?? Infinity))
      return { count, items, diedBy, next }
    },
    async revive(request, { describe }) {
      const { count, letters, before } = await end(broker, 'revived', request)
      describe({ message: `redrove ${letters} to group "${request.group}"`, before })
      return { count }
    },
    async discard({ all, rejected, ...request }, { describe }) {
      if ([all, rejected, request.offsets !== undefined].filter(Boolean).length !== 1)
        throw badOption(
          'specify the dead letters to discard with either --offsets or --all, or use --rejected',
        )
      const subscription = broker.subscriptionOf(request.topic, request.group)
      const offsets = rejected
        ? broker.listUnknownBodies(subscription).map(({ offset }) => offset)
        : request.offsets
      const selection = { ...request, ...(offsets && { offsets }) }
      const { count, letters, before } = await end(broker, 'discarded', selection)
      describe({ message: `discarded ${letters} for group "${request.group}"`, before })
      return { count }
    },
  }
}

async function end(
  broker: Broker,
  how: 'revived' | 'discarded',
  { topic, group, offsets, diedBy, maxCount }: Selection,
): Promise<{ count: number; letters: string; before: string }> {
  const subscription = broker.subscriptionOf(topic, group)
  const { dead, open } = subscription.leases
  const isWaiting = (offset: number) => how === 'discarded' && awaitsNewCode(open.get(offset))
  const selected = [...new Set(offsets ?? dead.keys())]
    .filter(
      (offset) =>
        isWaiting(offset) || (dead.has(offset) && dead.get(offset)!.dueMs <= (diedBy ?? Infinity)),
    )
    .toSorted((one, other) => one - other)
  if (selected.length === 0 && (offsets ?? diedBy) !== undefined)
    throw mqError('SETTEE_MQ_REFUSED', mqMessages.format('mq.noLongerDead'))
  checkCount(selected.length, maxCount)
  broker.admin.giveUp(subscription, selected.filter(isWaiting))
  const count = await broker.admin.endDead(topic, group, how, selected)
  const named = selected.slice(0, maxLoggedOffsets).map((offset) => `@${offset}`)
  return {
    count,
    letters: `${several(count, 'dead letter')} of ${nameTopic(topic)}`,
    before: named.join(', ') + (count > named.length ? ', …' : ''),
  }
}
