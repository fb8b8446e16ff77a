/** Finds a pivot in the running descendants of a workflow, which learns of it only at their end. */
import { callOwner, defineService, peekLive } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import type { Firing } from '@settee/scheduler/internal/module'
import { childOf, isChildOf, type Child } from './children.ts'
import { readSummary } from './outcome.ts'
import { recordingsOf } from './recording.ts'

interface Member {
  readonly pivot?: string | undefined
  readonly children: readonly Child[]
}

const batchSize = 50
const maxDescendants = 1000

/**
 * Returns the child and its step. If this misses a pivot, as in a partition that is away, the parent
 * stops with an incident before it compensates.
 */
export async function findFamilyPivot(
  instances: Instances,
  root: Firing,
): Promise<(Child & { readonly key: string }) | undefined> {
  const queue = await listOpenChildren(instances, root).catch((): Child[] => [])
  const inspect = (child: Child): Promise<Member | undefined> =>
    callOwner(instances, child, inspectChildService, child).catch(() => undefined)
  for (let count = 0; queue.length > 0 && count < maxDescendants;) {
    const batch = queue.splice(0, batchSize)
    count += batch.length
    for (const [index, member] of (await Promise.all(batch.map(inspect))).entries()) {
      if (member?.pivot !== undefined) return { ...batch[index]!, key: member.pivot }
      queue.push(...(member?.children ?? []))
    }
  }
  return undefined
}

export const inspectChildService = defineService(
  'inspectChild',
  async (instances, { name, id, parent }: Child): Promise<Member> => {
    const child = await peekLive(instances.monitor, name, id)
    if (child === undefined || !isChildOf(child, parent)) return { children: [] }
    const { pivot, isCancelled } = readSummary(child.history!.summary) ?? {}
    if (isCancelled) return { children: [] }
    return { pivot, children: pivot === undefined ? await listOpenChildren(instances, child) : [] }
  },
)

async function listOpenChildren(instances: Instances, parent: Firing): Promise<Child[]> {
  const { history } = await recordingsOf(instances).read(parent)
  return history.open
    .values()
    .filter(({ begin }) => begin.kind === 'child' && begin.isCleanUp !== true)
    .take(maxDescendants)
    .map(({ begin }) => childOf(parent, begin))
    .toArray()
}
