/**
 * Kills processes at every point of one saga. There are no other faults, so all runs are identical
 * up to the kill. Entries that are saved together count as one point.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { createChance } from '@settee/sim/chance'
import { World } from '../../../scheduler/test/support/simulation.ts'
import { RandomSaga } from '../../test/support/random-saga.ts'
import { TestCluster } from './cluster.ts'

/**
 * Returns the first random saga with every kind of changing step, a sleep, a wait and branches, in
 * a safe order.
 */
function drawRich(): RandomSaga {
  for (let seed = 1; ; seed++) {
    const saga = new RandomSaga(createChance(seed, 'rich'), 'ship')
    const { leaves, timeoutMs } = saga
    const kinds = leaves.map(({ kind, key }) => (key.includes('/') ? `(${kind})` : kind)).join(' ')
    const isRich =
      /^(?=.*sleep)(?=.*wait)(?=(.*\(compensable){2})((?!pivot|retriable).)* pivot retriable$/.test(
        kinds,
      )
    if (isRich && timeoutMs === 0) return saga
  }
}

const saga = drawRich()
const pivot = saga.leaves.at(-2)!

/** A point is a durable save, a call, or the effect of a call. */
async function live(isRefused: boolean, victims: readonly string[], point: number) {
  // With a few seeds in a hundred, a worker also loses its attempt when the control plane crashes.
  const world = new World(2, 0)
  const cluster = new TestCluster(world, [saga])
  const { machine, processes } = cluster
  let [goal, pointCount, lastMs] = ['it ends', 0, 0]
  const kill = (): void => {
    if (victims.includes('control plane')) machine.crash()
    if (!victims.includes('workers')) return
    for (const [host, { link }] of processes.entries()) {
      world.spawn(link.close())
      processes[host] = cluster.launch(host)
    }
  }
  const add = world.trace.add.bind(world.trace)
  world.trace.add = (subject, text) => {
    add(subject, text)
    if (subject !== 'one' || lastMs === world.nowMs) return
    lastMs = world.nowMs
    if (++pointCount === point) world.queue.after(0, kill)
  }
  if (isRefused) cluster.refusing.add(`one ${pivot.key}`)
  world.spawn(cluster.conduct(saga, 'one', 0).then(() => (goal = '')))
  const { explanation, counts } = await world.run(() => goal)
  assert.equal(explanation, '', `at point ${point}: ${explanation}`)
  return {
    pointCount,
    verdict: cluster.checkers.get('one')!.verdict,
    wasBlocked: 'problems reported' in counts,
  }
}

for (const victims of [['workers'], ['control plane'], ['workers', 'control plane']]) {
  for (const wanted of ['succeeded', 'compensated']) {
    it(`a saga ends ${wanted} wherever ${victims.join(' and ')} are killed`, async () => {
      const isRefused = wanted === 'compensated'
      const { pointCount } = await live(isRefused, victims, 0)
      let blockedCount = 0
      assert.ok(pointCount > 15)
      for (let point = 1; point <= pointCount; point++) {
        const { verdict, wasBlocked } = await live(isRefused, victims, point)
        if (wasBlocked) blockedCount++
        else assert.equal(verdict, wanted, `at point ${point}`)
      }
      // A pivot that refuses after a kill at its start may have taken effect earlier, so an
      // operator decides.
      assert.equal(blockedCount, isRefused && victims.includes('workers') ? 2 : 0)
    })
  }
}
