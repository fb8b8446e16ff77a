/** Finds out what the commands that change many items would change. */
import { systemApi } from '@settee/boot/internal/api'
import { confirmBulkAction } from '@settee/boot/internal/cli'
import { several } from '@settee/kit/internal'
import { mqApi } from '../api.ts'
import { reportKinds } from '../labels.ts'
import { toWrittenTopic } from '../protocol/topic-name.ts'

const { dead, endHalves, prune } = mqApi.methods

type Confirmation = ReturnType<typeof confirmBulkAction>

export function confirmDeadLetters(verb: 'redrive' | 'discard'): Confirmation {
  return confirmBulkAction(async ({ topic, group, offsets, all = true, diedBy: given }, client) => {
    if (offsets !== undefined || given !== undefined || !all) return undefined
    const { count, items, diedBy } = await client.call(dead, { topic, group, limit: 10 })
    const subject = `${verb} ${several(count, 'dead letter')}`
    const sample = items.map(({ id }) => id)
    return { subject, count, sample, bounds: { maxCount: count, ...(count > 0 && { diedBy }) } }
  })
}

export const confirmHalves: Confirmation = confirmBulkAction(async (request, client) => {
  const { count, sample = [] } = await client.call(endHalves, { ...request, dryRun: true })
  const subject = `end ${several(count, 'half message')} with a ${String(request['outcome'])}`
  return { subject, count, sample, bounds: { maxCount: count } }
})

export const confirmPruning: Confirmation = confirmBulkAction(async (request, client) => {
  const { groups, topics } = await client.call(prune, { ...request, dryRun: true })
  const subject = `remove ${several(groups.length, 'subscription')} and ${several(topics.length, 'topic')}`
  const sample = [...groups.map(({ group }) => group), ...topics.map(toWrittenTopic)]
  return { subject, count: sample.length, sample, bounds: { maxCount: sample.length } }
})

export const confirmReports: Confirmation = confirmBulkAction(async (_request, client) => {
  const incidents = await client.call(systemApi.methods.incidents)
  const sample = incidents.flatMap(({ module, kind, id }) =>
    module === 'mq' && reportKinds.some((one) => one === kind) ? id : [],
  )
  const count = sample.length
  return {
    subject: `close ${several(count, 'incident')}`,
    count,
    sample,
    bounds: { maxCount: count },
  }
})
