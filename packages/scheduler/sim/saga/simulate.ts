/** One world from one seed: drawn sagas under every fault; then calm, in which all have to end. */
import type { SeedResult } from '@settee/sim/seeded-world'
import { DrawnSaga } from '../../../saga/test/test-drawn-saga.ts'
import { harass, hosts } from '../scheduler/worker-process.ts'
import { World } from '../scheduler/world.ts'
import { Estate } from './estate.ts'

const sagaCount = 8

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed)
  const { chance } = world
  const sagas = ['ship', 'pay', 'book'].map((name) => new DrawnSaga(chance, name))
  const estate = new Estate(world, sagas)
  const { machine } = estate
  let goal = 'each saga ends, or asks for a person'
  const conduct = async (id: string): Promise<void> => {
    const saga = chance.pick(sagas)
    for (const mark of ['', '!undo'])
      if (chance.happens(0.25)) estate.refusing.add(`${id} ${chance.pick(saga.leaves).key}${mark}`)
    await world.pause(12_000)
    await estate.conduct(saga, id, chance.pick([100, 3000, 8000]))
  }
  const live = async (): Promise<void> => {
    const conducted = Array.from({ length: sagaCount }, (_, i) => conduct(`order-${i}`))
    await Promise.all([
      ...conducted,
      harass(world, estate.processes, estate.launch),
      disturb(world, estate),
    ])
    goal = 'nothing leaks'
    machine.crash()
    const { books } = machine.auditor
    while (
      machine.life === undefined ||
      estate.lateCount + books.sizeBytes + books.troubled.size > 0
    )
      await world.pause(1000)
    goal = ''
  }
  world.spawn(live())
  return world.run(() => goal)
}

async function disturb(world: World, { machine, processes, launch }: Estate): Promise<void> {
  for (; !world.isCalm; await world.pause(2000)) {
    if (world.faults.has('frozen workers') && world.chance.happens(0.04)) {
      world.count('frozen schedulers')
      machine.life?.freezer.freeze(world.chance.integer(1000, 9000))
    }
    if (!world.strikes('deploys', 0.25)) continue
    const host = world.chance.integer(0, hosts.length - 1)
    world.spawn(processes[host]!.stop())
    processes[host] = launch(host)
  }
}
