/**
 * Simulates one seed: random sagas under every fault, then a period without faults in which all
 * must end.
 */
import type { SeedResult } from '@settee/sim/seeded-world'
import { hosts, injectWorkerFaults, World } from '../../../scheduler/test/support/simulation.ts'
import { RandomSaga } from '../../test/support/random-saga.ts'
import { firstRelease, type Release } from '../../test/support/release.ts'
import { TestCluster } from './cluster.ts'

const sagaCount = 8

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed)
  const { chance } = world
  const sagas = [
    new RandomSaga(chance, 'pay'),
    new RandomSaga(chance, 'ship'),
    new RandomSaga(chance, 'ship', 2),
  ]
  const cluster = new TestCluster(world, sagas, {
    ...firstRelease,
    hasBarrier: chance.happens(0.5),
  })
  const { machine } = cluster
  let goal = 'each saga ends, or needs an operator'
  const conduct = async (id: string): Promise<void> => {
    const saga = chance.pick(sagas)
    for (const mark of ['', '!undo'])
      if (chance.happens(0.25)) cluster.refusing.add(`${id} ${chance.pick(saga.leaves).key}${mark}`)
    await world.pause(12_000)
    const cancelsWithinMs = chance.happens(0.25) ? chance.pick([500, 4000, 12_000]) : undefined
    await cluster.conduct(saga, id, chance.pick([100, 3000, 8000]), cancelsWithinMs)
  }
  const live = async (): Promise<void> => {
    const conducted = Array.from({ length: sagaCount }, (_, i) => conduct(`order-${i}`))
    await Promise.all([
      ...conducted,
      injectWorkerFaults(world, cluster.processes, cluster.launch),
      disturb(world, cluster, sagas),
    ])
    goal = 'nothing leaks'
    machine.crash()
    const { state } = machine.auditor
    while (
      machine.incarnation === undefined ||
      cluster.lateCount + state.sizeBytes + state.blocked.size > 0
    )
      await world.pause(1000)
    goal = ''
  }
  world.spawn(live())
  return world.run(() => goal)
}

/** Deployments replace one process at a time, so releases run side by side. */
async function disturb(
  world: World,
  cluster: TestCluster,
  sagas: readonly RandomSaga[],
): Promise<void> {
  const { machine, processes, launch } = cluster
  const replace = (host: number): void => {
    world.spawn(processes[host]!.stop())
    processes[host] = launch(host)
  }
  let isIncomplete = false
  for (; !world.isCalm; await world.pause(2000)) {
    if (world.faults.has('frozen workers') && world.chance.happens(0.04)) {
      world.count('frozen schedulers')
      machine.incarnation?.freezer.freeze(world.chance.integer(1000, 9000))
    }
    if (!world.strikes('deploys', 0.25)) continue
    if (world.chance.happens(0.6)) cluster.release = drawRelease(world, cluster.release, sagas)
    isIncomplete ||= cluster.release.hasRenamedSteps || cluster.release.dropped !== ''
    replace(world.chance.integer(0, hosts.length - 1))
  }
  if (!isIncomplete) return
  // Follow the advice of the incidents: run every version again, with its original steps.
  cluster.release = { ...cluster.release, code: -1, hasRenamedSteps: false, dropped: '' }
  for (const host of hosts.keys()) replace(host)
}

function drawRelease(world: World, last: Release, sagas: readonly RandomSaga[]): Release {
  const { chance } = world
  const release = {
    code: last.code + 1,
    hasBarrier: chance.happens(0.7) !== last.hasBarrier,
    hasRenamedSteps: chance.happens(0.2),
    dropped: chance.happens(0.3) ? chance.pick(sagas).job : '',
  }
  if (release.hasBarrier !== last.hasBarrier)
    world.count(release.hasBarrier ? 'barriers added' : 'barriers removed')
  if (release.hasRenamedSteps) world.count('releases with renamed steps')
  if (release.dropped !== '') world.count('releases without a saga')
  return release
}
