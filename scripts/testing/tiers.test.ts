import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planJobs } from './schedule.ts'
import { selectFiles, sharedProcessOf, tierOf } from './tiers.ts'

const unit = 'packages/g/a/src/heap.test.ts'
const smoke = 'packages/g/a/test/start.smoke.test.ts'
const scenario = 'packages/g/a/test/kill.test.ts'
const system = 'packages/g/a/src/load.system.test.ts'
const integration = 'packages/g/a/test/browser.integration.test.ts'
const long = 'packages/g/a/test/upgrade.long.test.ts'
const all = [unit, smoke, scenario, system, integration, long]

test('the path of a file decides its tier and whether it has its own process', () => {
  assert.deepEqual(all.map(tierOf), ['unit', 'unit', 'system', 'system', 'integration', 'long'])
  assert.deepEqual(
    all.map((file) => sharedProcessOf(file, '')),
    ['unit', undefined, 'packages/g/a', 'packages/g/a', 'packages/g/a', undefined],
  )
  assert.equal(sharedProcessOf('releases/test/a.test.ts', ''), 'releases')
  assert.equal(sharedProcessOf('packages/g/a/test/browser/a.integration.test.ts', ''), 'browser')
  assert.equal(sharedProcessOf('packages/g/a/test/install/a.long.test.ts', ''), undefined)
  assert.equal(
    sharedProcessOf(scenario, '// covers: a\n// Needs its own process: why\n'),
    undefined,
  )
})

test('words select within the tier, and system tests where no unit test matches', () => {
  assert.deepEqual(selectFiles(all, 'system', []).files, [scenario, system])
  assert.deepEqual(selectFiles(all, 'unit', ['packages/g/a']).files, [unit, smoke])
  assert.deepEqual(selectFiles(all, 'unit', ['heap', 'kill']), {
    files: [unit, scenario],
    problems: [],
  })
})

test('a word that selects nothing is reported, with the command that would run it', () => {
  assert.deepEqual(selectFiles(all, 'unit', ['heap', 'browser', 'typo']).problems, [
    '"browser" matches only files of another tier; run "npm run test:integration -- browser"',
    'no test file matches "typo"',
  ])
})

test('unit tests share jobs of bounded length, and the longest job comes first', () => {
  const durations = { 'a.test.ts': 15, 'b.test.ts': 15, [smoke]: 3, [scenario]: 60 }
  assert.deepEqual(
    planJobs(['a.test.ts', smoke, 'b.test.ts', 'c.test.ts', scenario], durations, () => ''),
    [[scenario], ['a.test.ts', 'b.test.ts'], [smoke], ['c.test.ts']],
  )
})
