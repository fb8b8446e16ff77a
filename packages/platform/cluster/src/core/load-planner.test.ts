import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { Assignment } from './balance.ts'
import { LoadPlanner, type NodeLoad } from './load-planner.ts'

const waitSeconds = 20

/** A cluster that carries out each plan within a second. Each letter is a node. */
class Model {
  nodes = 'a'
  mainNode = 'a'
  /** The CPU time that the work takes on one node. It takes twice as much on several. */
  demand = 0
  partitionBytes = 1
  limits: Record<string, number> = {}
  silentNodes = ''
  brokenNodes = ''
  isStuck = false
  moveCount = 0
  plan: Assignment[] = []
  planner = new LoadPlanner(1000 * waitSeconds)
  #leaders: string[]
  #nowMs = 0

  constructor(nodes = 'abc', count = 6) {
    this.#leaders = Array.from({ length: count }, () => '')
    this.run(1)
    this.run(1, { nodes })
  }

  readonly loadOf = (node: string): NodeLoad | undefined => {
    if (this.silentNodes.includes(node)) return undefined
    const share = this.#leaders.filter((one) => one === node).length / this.#leaders.length
    const held = this.plan.filter((one, i) => i === 0 || [one.leader, one.standby].includes(node))
    return {
      cpuShare: Math.min(this.demand * (share === 1 ? 1 : 2 * share), 1),
      memoryBytes: held.length * this.partitionBytes,
      maxMemoryBytes: this.limits[node] ?? 1000,
    }
  }

  /** Returns the planned leaders, sorted. */
  run(seconds: number, change: Partial<Model> = {}): string {
    Object.assign(this, change)
    for (let i = 0; i < seconds; i++) {
      this.plan = this.planner.plan({
        mainNode: this.mainNode,
        nodes: this.nodes.split(''),
        leaders: this.#leaders.map((one) => (this.nodes.includes(one) ? one : '')),
        previous: this.plan,
        canRun: (node, partition) => partition !== 1 || !this.brokenNodes.includes(node),
        loadOf: this.loadOf,
        nowMs: (this.#nowMs += 1000),
      })
      if (this.isStuck) continue
      this.moveCount += this.plan.filter(({ leader }, at) => leader !== this.#leaders[at]).length
      this.#leaders = this.plan.map(({ leader }) => leader)
    }
    return this.plan
      .map(({ leader }) => leader)
      .sort()
      .join('')
  }
}

type Step = readonly [change: Partial<Model>, seconds: number, leaders: string]

// prettier-ignore
const scenarios: Record<string, readonly Step[]> = {
  'one node leads until it is 60 % busy': [[{ demand: 0.55 }, 100, 'aaaaaa'], [{ demand: 0.6 }, 6, 'aaabbb']],
  'short bursts move nothing': [[{ demand: 1 }, 5, 'aaaaaa'], [{ demand: 0 }, 1, 'aaaaaa'], [{ demand: 1 }, 5, 'aaaaaa']],
  'a saturated node spreads in one step, and the way back takes one wait for each node': [
    [{ demand: 1 }, 6, 'aabbcc'], [{ demand: 0.1 }, 20, 'aabbcc'], [{}, 1, 'aaabbb'], [{}, 20, 'aaabbb'], [{}, 1, 'aaaaaa'],
  ],
  'a moderate load keeps the nodes that it has': [[{ demand: 1 }, 6, 'aabbcc'], [{ demand: 0.45 }, 100, 'aabbcc']],
  'filling memory spreads at once, until all state fits again': [
    [{ partitionBytes: 100 }, 1, 'aabbcc'], [{ partitionBytes: 50 }, 100, 'aabbcc'], [{ partitionBytes: 10 }, 42, 'aaaaaa'],
  ],
  'the smallest heap decides': [[{ demand: 1 }, 6, 'aabbcc'], [{ demand: 0, limits: { b: 20 } }, 100, 'aabbcc']],
  'all nodes lead while one reports no load': [[{ silentNodes: 'c' }, 100, 'aabbcc'], [{ silentNodes: '' }, 42, 'aaaaaa']],
  'a standby that leaves or joins moves no leader': [[{ nodes: 'ac' }, 1, 'aaaaaa'], [{ nodes: 'acd' }, 1, 'aaaaaa']],
  'a drained or unfit main leader passes its partitions to all others': [[{ nodes: 'bc' }, 100, 'abbbcc']],
  'a new main leader begins with all nodes': [
    [{ nodes: 'bc', mainNode: 'c', planner: new LoadPlanner(20_000) }, 20, 'bbbccc'], [{}, 2, 'cccccc'],
  ],
  'a node that cannot use a journal does not get it': [[{ brokenNodes: 'a' }, 100, 'aaabbb'], [{ brokenNodes: '' }, 21, 'aaaaaa']],
  'nothing is consolidated during a move': [[{ demand: 1, isStuck: true }, 6, 'aabbcc'], [{ demand: 0 }, 100, 'aabbcc']],
  'a node that joins before all partitions are loaded gets its share': [
    [{ demand: 0.6, isStuck: true }, 6, 'aaabbb'], [{ demand: 0, nodes: 'abcdef' }, 1, 'abcdef'],
  ],
}

for (const [name, steps] of Object.entries(scenarios)) {
  test(name, () => {
    const model = new Model()
    for (const [i, [change, seconds, leaders]] of steps.entries())
      assert.equal(model.run(seconds, change), leaders, `step ${i + 1}`)
  })
}

test('a load that keeps returning stops moving partitions', () => {
  const model = new Model()
  for (let cycle = 0; cycle < 10; cycle++) {
    if (cycle === 4) model.moveCount = 0
    model.run(10, { demand: 1 })
    model.run(3 * waitSeconds, { demand: 0 })
  }
  assert.equal(model.moveCount, 0)
})

test('after any changes, the plan is valid, fits into memory, and comes to rest', async () => {
  const others = fc.subarray(['b', 'c', 'd', 'e']).map((names) => names.join(''))
  const change = fc.record({
    nodes: others.map((names) => `a${names}`),
    demand: fc.nat(12).map((tenths) => tenths / 10),
    partitionBytes: fc.nat(60),
    limits: fc.record({ a: fc.integer({ min: 300, max: 3000 }) }),
  })
  const changes = fc.array(change, { maxLength: 4 })
  const property = fc.property(fc.integer({ min: 2, max: 12 }), changes, (count, all) => {
    const model = new Model('abc', count)
    for (const one of all) {
      let leadingCount = new Set(model.run(1, { ...one, planner: new LoadPlanner(2000) })).size
      for (let second = 0; second < 30; second++) {
        const before = leadingCount
        leadingCount = new Set(model.run(1)).size
        if (leadingCount >= before) continue
        for (const load of model.nodes.split('').map(model.loadOf))
          assert.ok(load!.memoryBytes < 0.4 * load!.maxMemoryBytes)
      }
      const { plan, nodes } = model
      for (const { leader, standby } of plan.slice(1)) {
        assert.ok(leader !== '' && nodes.includes(leader) && nodes.includes(standby))
        assert.ok(standby !== leader && (standby !== '' || nodes === 'a'))
      }
      if (leadingCount < Math.min(count, nodes.length))
        assert.ok(plan.every(({ leader }) => model.loadOf(leader)!.cpuShare < 0.6))
      model.run(20, { moveCount: 0 })
      assert.deepEqual([model.moveCount, model.plan], [0, plan])
    }
  })
  await fc.assert(property, { seed: 1, numRuns: 100 })
})
