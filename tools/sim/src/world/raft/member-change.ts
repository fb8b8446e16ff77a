/** Draws a random change of a group's members. */
import type { MemberChange, MemberStatus } from '@settee/raft'
import { addressOf } from './network.ts'
import type { World } from './world.ts'

/** Names enough voters that the result is valid even if `members` is outdated. */
export function drawChange(
  world: World,
  members: readonly MemberStatus[],
): { set: MemberChange[]; remove: string[] } {
  const { chance, names } = world
  const others = [...names]
  const voterCount = chance.integer(world.unreliable === undefined ? 1 : 3, names.length)
  const voters = Array.from(
    { length: voterCount },
    () => others.splice(chance.integer(0, others.length - 1), 1)[0]!,
  )
  const learners = others.filter(() => chance.happens(0.5))
  const set = [...voters, ...learners].map((name): MemberChange => {
    const priority = world.hasPriorities ? chance.integer(0, 2) : 0
    const role = voters.includes(name) ? 'voter' : 'learner'
    return { name, address: addressOf(name), role, priority }
  })
  const remove = others.filter(
    (name) => !learners.includes(name) && members.some((one) => one.name === name),
  )
  return { set, remove }
}
