/** Deploys new releases, one process at a time, so that releases run side by side. */
import { hosts, type World } from '../../../scheduler/test/support/simulation.ts'
import type { TestCluster } from './cluster.ts'
import { isUndo, type Run } from './facts.ts'
import type { Breakage, Release } from './interpreter.ts'

/** When the faults stop, it rolls back each bad release, and completes each good one. */
export async function deploy(world: World, cluster: TestCluster): Promise<void> {
  const { chance } = world
  let good = cluster.release
  for (; !world.isCalm; await world.pause(2000)) {
    if (!world.strikes('deploys', 0.3)) continue
    // prettier-ignore
    const change = chance.pick(['nothing', 'a patch', 'a patch', 'a version', 'a misfit', 'a misfit', 'a bug', 'a bad result', 'a bad result'] as const)
    if (change === 'a patch') good = { ...good, hasPatch: true }
    if (change === 'a version') good = { ...good, version: 2 }
    const breakages: Release['breakages'] =
      change === 'a misfit' ? drawBreakages(world, cluster) : new Map()
    const badResultOf = change === 'a bad result' ? 'charge' : undefined
    cluster.release = { ...good, breakages, badResultOf, hasBug: change === 'a bug' }
    cluster.hasDeployed = true
    world.count(`releases with ${change}`)
    world.trace.add('', `a release with ${change} is deployed`)
    for (const host of hosts.keys()) if (chance.happens(0.6)) cluster.replace(host)
  }
  if (!cluster.hasDeployed) return
  cluster.release = good
  for (const host of hosts.keys()) cluster.replace(host)
  cluster.brokenRuns.clear()
}

/**
 * Changes one step that has run in each open workflow. A real change would also apply to workflows
 * that have not reached the step, and those would then not fit the rollback.
 */
function drawBreakages(world: World, { recorder, brokenRuns }: TestCluster): Map<Run, Breakage> {
  const { chance } = world
  const breakages = new Map<Run, Breakage>()
  for (const { last: run } of recorder.instances.values()) {
    const calls = run.calls.filter((call) => !isUndo(call))
    if (run.status !== 'running' || run.isRetried || calls.length === 0) continue
    const how = chance.pick(['renamed', 'replaced', 'preceded'] as const)
    breakages.set(run, { path: chance.pick(calls).path, how })
    brokenRuns.add(run)
  }
  return breakages
}
