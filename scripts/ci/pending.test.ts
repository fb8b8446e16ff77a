import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Check } from './check.ts'
import { PendingChecks } from './pending.ts'

function createPending(checks: Check[], durations: Record<string, number>) {
  const options = { durations, readText: () => '' }
  const pending = new PendingChecks(checks, options)
  return (seconds: number) => pending.take('long', seconds)?.checks.map(({ name }) => name)
}

const program = (name: string) => ({ name, step: name, queue: 'long' }) as Check
const longTest = (name: string) => ({ name, step: 'long', queue: 'long', file: name }) as Check

test('the longest check that fits starts first', () => {
  const checks = ['short', 'longest', 'medium'].map(program)
  const take = createPending(checks, { short: 10, longest: 500, medium: 80 })
  const taken = [take(100), take(100), take(100), take(500), take(Infinity)]
  assert.deepEqual(taken, [['medium'], ['short'], undefined, ['longest'], undefined])
})

test('a step gets the test files that two processes can finish in time', () => {
  const [a, b, c, d] = ['a', 'b', 'c', 'd'].map((name) => `${name}.long.test.ts`)
  const take = createPending([a, b, c, d].map(longTest), { [a]: 500, [b]: 400, [c]: 300, [d]: 150 })
  assert.deepEqual([take(600), take(299), take(300)], [[a, b, d], undefined, [c]])
})
