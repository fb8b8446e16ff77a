/**
 * Simulates one seed: generated workflows under every fault, then a period without faults in which
 * all must end, and then the comparison with the model.
 */
import type { Chance } from '@settee/sim/chance'
import type { SeedResult } from '@settee/sim/seeded-world'
import { hosts, injectWorkerFaults, World } from '../../../scheduler/test/support/simulation.ts'
import { firstRelease, TestCluster } from './cluster.ts'
import { deploy } from './deployments.ts'
import { rootIdOf, rootName } from './interpreter.ts'
import { Operator } from './operator.ts'
import { drawProgram, rootCount, type Program } from './program.ts'

export function drawPrograms(chance: Chance): Program[] {
  return [
    drawProgram(chance, rootName, 1, ['item', 'part']),
    drawProgram(chance, rootName, 2, ['item', 'part']),
    drawProgram(chance, 'item', 1, ['part']),
    drawProgram(chance, 'part', 1, []),
  ]
}

export function simulateSeed(seed: number): Promise<SeedResult> {
  const world = new World(seed)
  const { chance } = world
  const cluster = new TestCluster(world, drawPrograms(chance), firstRelease)
  const operator = new Operator(world, cluster)
  const { machine } = cluster
  let goal = 'each workflow ends once the faults have stopped'
  cluster.onWrite = () => crashAtRandom(world, cluster)
  const live = async (): Promise<void> => {
    let isQuiet = false
    const starts = Array.from({ length: rootCount }, (_, index) =>
      world.pause(8000).then(() => operator.start(rootIdOf(index))),
    )
    const disturbances = Promise.all([
      ...starts,
      operator.interfere(),
      injectWorkerFaults(world, cluster.processes, cluster.launch),
      deploy(world, cluster),
    ])
    await Promise.all([disturbances.then(() => (isQuiet = true)), operator.attend(() => isQuiet)])
    await cluster.check()
    goal = 'the scheduler restarts'
    machine.crash()
    const { state } = machine.auditor
    while (machine.incarnation === undefined) await world.pause(1000)
    // What an interrupted request has staged expires much later.
    const staged = [...(state.long?.staged.values() ?? [])]
    const stagedBytes = staged.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    world.check(
      (state.long?.sizeBytes ?? 0) + state.blocked.size === stagedBytes,
      'nothing leaks',
      '',
    )
    goal = ''
  }
  world.spawn(live())
  return world.run(() => goal)
}

/** Kills a process after a write, before or just after its response is sent. */
function crashAtRandom(world: World, cluster: TestCluster): void {
  const { chance, queue } = world
  const afterMs = (): number => chance.pick([0, 0, 2])
  if (world.strikes('kills', 0.005)) queue.after(afterMs(), () => cluster.machine.crash('kill'))
  if (world.strikes('killed workers', 0.02))
    queue.after(afterMs(), () => cluster.kill(chance.integer(0, hosts.length - 1)))
  if (world.strikes('broken connections', 0.03))
    queue.after(0, () => chance.pick(cluster.processes).link.cut(0))
}
