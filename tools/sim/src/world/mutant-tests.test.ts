import assert from 'node:assert/strict'
import { it } from 'node:test'
import { adviseOn, findSeed, type SeedSearch } from './mutant-tests.ts'
import type { Detection } from './planted-bug.ts'

/** The invariant that each failing seed breaks. It is also the text of the violation. */
type Failures = Readonly<Record<number, string>>

/** Returns the seeds that ran with the bug; the last one has shown it. */
async function search(
  detection: Detection,
  withBug: Failures,
  { withoutBug = {}, ...options }: Partial<SeedSearch> & { readonly withoutBug?: Failures } = {},
): Promise<number[]> {
  const tried: number[] = []
  const found = await findSeed(
    { name: 'bug', ...detection },
    async (name) => async (seed) => {
      if (name !== undefined) tried.push(seed)
      const text = (name === undefined ? withoutBug : withBug)[seed]
      const violation = text === undefined ? undefined : { invariant: text, text }
      return { violation, explanation: text ?? '' }
    },
    { maxSeeds: 4, ...options },
  )
  assert.equal(found, tried.at(-1))
  return tried
}

it('tries the known seeds first, and then each other seed once', async () => {
  assert.deepEqual(await search({ knownSeeds: [90] }, { 1: 'a', 90: 'a' }), [90])
  assert.deepEqual(await search({ knownSeeds: [90, 2] }, { 4: 'a' }), [90, 2, 1, 3, 4])
})

it('passes over seeds that cannot show the bug, or that break another invariant', async () => {
  assert.deepEqual(await search({}, { 1: 'a', 3: 'a' }, { canShow: (_, seed) => seed > 1 }), [2, 3])
  assert.deepEqual(await search({ breaks: 'b' }, { 1: 'a', 2: 'b' }), [1, 2])
})

it('fails if no seed shows the bug', async () => {
  await assert.rejects(search({}, { 5: 'a' }), /none of 4 seeds/)
})

it('fails if the seed also fails without the bug', async () => {
  await assert.rejects(search({}, { 1: 'a' }, { withoutBug: { 1: 'b' } }), /without the bug/)
})

it('fails if the patch merely throws', async () => {
  await assert.rejects(search({}, { 1: 'TypeError', 2: 'a' }), /seed 1: TypeError/)
})

it('with `skipsErrors`, a seed in which the patch merely throws does not count', async () => {
  assert.deepEqual(await search({}, { 1: 'TypeError', 2: 'a' }, { skipsErrors: true }), [1, 2])
  await assert.rejects(search({}, { 1: 'TypeError' }, { skipsErrors: true }), /none of 4 seeds/)
})

it('fails if an invariant outside `caughtBy` reports the bug', async () => {
  assert.deepEqual(await search({ caughtBy: ['a', 'b'] }, { 2: 'b' }), [1, 2])
  await assert.rejects(search({ caughtBy: ['b'] }, { 1: 'a', 2: 'b' }), /seed 1: a/)
})

it('names the seed to record if the known ones are outdated, or the bug is rare', () => {
  assert.match(adviseOn({ name: 'bug', knownSeeds: [90] }, 2)!, /knownSeeds: \[2\]/)
  assert.match(adviseOn({ name: 'bug' }, 90)!, /knownSeeds: \[90\]/)
  assert.equal(adviseOn({ name: 'bug', knownSeeds: [90] }, 90), undefined)
  assert.equal(adviseOn({ name: 'bug' }, 2), undefined)
})
