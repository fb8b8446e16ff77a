import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Turn, Workload } from './load.ts'
import { measureSides } from './turns.ts'

test('both sides do the same work, and a machine that slows down steadily affects both alike', async () => {
  let turnCount = 0
  const sides = [1, 1.5].map((costMs) => {
    const side = {
      operationCount: 0,
      cpuUs: 0,
      async runTurn({ count }: Turn) {
        const elapsedMs = count * costMs * (1 + ++turnCount / 10)
        side.operationCount += count
        side.cpuUs += elapsedMs * 1000
        return elapsedMs
      },
      settle: async () => ({}),
      readCpuUs: () => ({ all: side.cpuUs, server: side.cpuUs / 4 }),
    }
    return side
  })
  const cases = [{ inFlight: 1, warmUpCount: 0 }]
  const workload: Workload = { title: '', cases, start: () => assert.fail() }
  const [[cheap, costly]] = (await measureSides(sides, { workload, cases }, false)) as [
    Record<string, number>[],
  ]
  assert.equal(sides[0]!.operationCount, sides[1]!.operationCount)
  const ratios = Object.keys(cheap!).map((metric) =>
    (costly![metric]! / cheap![metric]!).toFixed(6),
  )
  assert.deepEqual(ratios, ['0.666667', '1.500000', '1.500000'])
})

test('the warm-up doubles the operations in flight until it reaches the load of the case', async () => {
  const loads = new Set<number>()
  const side = {
    async runTurn({ inFlight }: Turn) {
      loads.add(inFlight)
      return 100
    },
    settle: async () => ({}),
    readCpuUs: () => ({ all: 0, server: 0 }),
  }
  const cases = [{ inFlight: 20, warmUpCount: 0 }]
  const workload: Workload = { title: '', cases, start: () => assert.fail() }
  await measureSides([side, side], { workload, cases }, true)
  assert.deepEqual([...loads], [1, 2, 4, 8, 16, 20])
})
