/** Erases the data of all ended firings that have one id. */
import { explainNotFound, findErasureObstacle, finishErasure } from '@settee/boot/internal/archive'
import { callName } from '@settee/scheduler/internal/module'
import type { Instances } from './index.ts'
import { findEnded, hasEnded } from './list.ts'
import { peekLive } from './lookup.ts'

const nothing = { entries: [], signals: [], summary: '', result: '' }

/**
 * @param refuse returns the kind's error for a conflict.
 * @returns whether a firing was found. Otherwise it may be in a gap of this node's archive.
 */
export async function eraseInstance(
  instances: Instances,
  fullName: string,
  id: string,
  refuse: (message: string) => Error,
): Promise<boolean> {
  const { monitor, archive, cluster } = instances
  const { kind, scheduler } = monitor
  const [name = ''] = fullName.split('@')
  const subject = `${kind.name} "${name}" with id "${id}"`
  if (name === '' || id === '') throw kind.badOption(`give the name and the id of the ${kind.name}`)
  const obstacle = findErasureObstacle({ cluster })
  if (obstacle !== undefined) throw refuse(obstacle)
  const fullId = callName(`${kind.name}:${name}@`, id)
  // An ended firing whose evicted rows are lost cannot be read, but it can be erased.
  const live = (await peekLive(monitor, name, id)) ?? scheduler.state.durables.get(fullId)
  if (live !== undefined && !hasEnded(live))
    throw refuse(
      `${subject} is still open, so it cannot be erased; end it first, and dismiss its unused events`,
    )
  const page = live ? undefined : await findEnded(instances, { name, id, limit: 1 }, [])
  const newest = live ?? page!.items[0]
  if (
    newest === undefined &&
    page!.unreadable === undefined &&
    (await archive.status()).gaps.length === 0
  )
    throw await explainNotFound(archive, page!, `there is no ${subject}`)
  const count = await scheduler.writer.submit('erase', {
    name: fullId,
    firing: live?.id ?? 0,
    endedAt: newest?.endedAt ?? 0,
    remains: live === undefined ? nothing : kind.remainsOf(live),
  })
  if (count === 0) throw refuse(`${subject} has just changed, and nothing was erased; try again`)
  await finishErasure(archive)
  return newest !== undefined
}
