/**
 * Simulates one seed: generated workflows under every fault, then a period without faults in which
 * all must end, and then the comparison with the model. Some seeds then restore a backup.
 */
import type { Chance } from '@settee/sim/chance'
import type { SeedResult } from '@settee/sim/seeded-world'
import { hosts, injectWorkerFaults, World } from '../../../scheduler/test/support/simulation.ts'
import { TestCluster, type Backup } from './cluster.ts'
import { deploy } from './deployments.ts'
import { rootIdOf, rootName } from './interpreter.ts'
import { Operator } from './operator.ts'
import { countRuns, drawProgram, rootCount, type Program } from './program.ts'

/** Loops and generations can make dozens of runs wait one after another, and again after a restore. */
const limitPerRunMs = 30_000

function drawPrograms(chance: Chance): Program[] {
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
  const evicts = chance.happens(0.7)
  const programs = drawPrograms(chance)
  const cluster = new TestCluster(world, programs, { evicts })
  let goal = 'each workflow ends once the faults have stopped'
  let backup: Backup | undefined
  cluster.onWrite = (store) => crashAtRandom(world, cluster, store === 'table' ? 0.1 : 0.005)
  if (evicts && chance.happens(0.25))
    world.queue.after(chance.between(4000, 16_000), () => (backup = cluster.backUp()))
  const live = async (): Promise<void> => {
    await runUnderFaults(world, cluster)
    await cluster.check()
    goal = 'the scheduler restarts'
    await checkLeaks(world, cluster)
    if (backup !== undefined) {
      goal = 'each workflow ends after a restore'
      const restored = await cluster.restore(backup)
      await new Operator(world, restored).attend(() => true)
      await restored.check()
    }
    goal = ''
  }
  world.spawn(live())
  return world.run(() => goal, limitPerRunMs * countRuns(programs, rootName))
}

async function runUnderFaults(world: World, cluster: TestCluster): Promise<void> {
  const operator = new Operator(world, cluster)
  const starts = Array.from({ length: rootCount }, (_, index) =>
    world.pause(8000).then(() => operator.start(rootIdOf(index))),
  )
  const disturbances = Promise.all([
    ...starts,
    operator.interfere(),
    injectWorkerFaults(world, cluster.processes, cluster.launch),
    deploy(world, cluster),
  ])
  let isQuiet = false
  await Promise.all([disturbances.then(() => (isQuiet = true)), operator.attend(() => isQuiet)])
}

async function checkLeaks(world: World, { machine }: TestCluster): Promise<void> {
  machine.crash()
  while (machine.incarnation === undefined) await world.pause(1000)
  const { histories, blocked, stubs } = machine.auditor.state
  // What an interrupted request has staged expires much later.
  const stagedBytes = histories?.staged.values().reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  world.check(
    histories?.sizeBytes === stagedBytes && blocked.size + stubs.size === 0,
    'nothing leaks',
    '',
  )
}

/** Kills a process after a write, before or just after its response is sent. */
function crashAtRandom(world: World, cluster: TestCluster, share: number): void {
  const { chance, queue } = world
  const afterMs = (): number => chance.pick([0, 0, 2])
  if (world.strikes('kills', share)) queue.after(afterMs(), () => cluster.machine.crash('kill'))
  if (world.strikes('killed workers', 0.02))
    queue.after(afterMs(), () => cluster.kill(chance.integer(0, hosts.length - 1)))
  if (world.strikes('broken connections', 0.03))
    queue.after(0, () => chance.pick(cluster.processes).link.cut(0))
}
