/** Lists half messages, and ends them for an operator. */
import type { ApiHandlers } from '@settee/boot/internal'
import { several } from '@settee/kit/internal'
import { nameOf, type Half } from '../core/state.ts'
import { badOption } from '../errors.ts'
import type { halfMethods } from '../half-api.ts'
import { nameTopic } from '../protocol/topic-name.ts'
import type { Broker } from '../server/broker.ts'
import { checkCount } from './check-count.ts'
import { readTime } from './messages.ts'

type Selection = Partial<Record<'topic' | 'group' | 'before', string | undefined>>

const verbs = { commit: 'committed', rollback: 'rolled back' }
const maxEndedPerFlush = 2000

export function halfHandlers(broker: Broker): ApiHandlers<typeof halfMethods> {
  const { halves } = broker.state
  return {
    async halves({ limit, skip = 0, keys, ...selection }) {
      const selected = select(broker, selection)
      if (keys) await broker.store.durable()
      const items = []
      for (const [, half] of selected.slice(skip, skip + limit)) {
        const { topic, group = '', id, entry } = half
        const item = { topic: topic.name, group, id, at: entry.at }
        items.push(keys ? { ...item, keys: await readKeys(broker, half) } : item)
      }
      return { count: selected.length, items }
    },
    async endHalf({ topic, id, outcome }, { describe }) {
      const isOpen = halves.has(nameOf(broker.topicOf(topic), id))
      await broker.endHalf(topic, id, outcome === 'commit')
      const subject = `the transactional message ${id} of ${nameTopic(topic)}`
      const verb = verbs[outcome]
      describe({ message: isOpen ? `${verb} ${subject}` : `${subject} was already ${verb}` })
      return { id, outcome }
    },
    async endHalves({ topic, group, before, outcome, maxCount, dryRun }, { describe }) {
      const selected = select(broker, { topic, group, before })
      checkCount(selected.length, maxCount)
      if (dryRun)
        return { count: selected.length, sample: selected.slice(0, 5).map(([, { id }]) => id) }
      let count = 0
      while (selected.length > 0) {
        // A producer's own decision, made during the last flush, stays.
        const open = selected
          .splice(0, maxEndedPerFlush)
          .filter(([name, half]) => halves.get(name) === half)
        await Promise.all(open.map(([, { id }]) => broker.endHalf(topic, id, outcome === 'commit')))
        count += open.length
      }
      const messages = several(count, 'transactional message')
      describe({ message: `${verbs[outcome]} ${messages} of ${nameTopic(topic)}` })
      return { count }
    },
  }
}

function select(broker: Broker, { topic: name, group, before }: Selection): [string, Half][] {
  const topic = name === undefined ? undefined : broker.topicOf(name)
  const latestAt = before === undefined ? Infinity : readTime(before, broker.store.clock.now())
  if (Number.isNaN(latestAt))
    throw badOption(
      'before must be an age such as 1h, or a time such as 2027-01-04T08:00+08:00',
      'before',
    )
  return [...broker.state.halves].filter(
    ([, half]) =>
      half.entry.at <= latestAt &&
      (topic === undefined || half.topic === topic) &&
      (group === undefined || half.group === group),
  )
}

async function readKeys({ store }: Broker, { entry }: Half): Promise<string[] | null> {
  const [content] = await store.read([entry])
  return content === undefined || content instanceof Error ? null : [...content.message.keys]
}
