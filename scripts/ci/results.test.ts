import assert from 'node:assert/strict'
import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { createTemporaryFolder } from '@settee/test-support/folder'
import type { Check } from './check.ts'
import { appendResults, findStatuses, readResults, type Result } from './results.ts'
import { judgeRun } from './verdict.ts'

const tree = { source: 's', prose: 'p' }
const checkOf = (name: string, more = {}) => ({ name, readsProse: false, ...more }) as Check
const resultOf = (check: string, more = {}): Result => {
  return { check, passed: 1, failed: 0, seconds: 1, ...tree, endedAt: '2030-01-01', ...more }
}
const statusesOf = (checks: Check[], results: Result[]) => [
  ...findStatuses(checks, results, tree).values(),
]

for (const [description, runs, expected] of [
  ['no run', [], 'not run'],
  ['a run on another source', [{ source: 'other' }], 'not run'],
  ['a failure on another source', [{}, { source: 'other', failed: 1 }], 'passed'],
  ['a run before a change to prose', [{ prose: 'other' }], 'passed'],
  ['a run whose tests were all skipped', [{ passed: 0, skipped: 2 }], 'not run'],
  ['a stopped run after a failure', [{ failed: 1 }, { passed: 0, isStopped: true }], 'failed'],
  ['a failure after a success', [{}, { failed: 1 }], 'failed'],
  ['a success after a failure', [{ failed: 1 }, {}], 'flaky'],
] as const) {
  test(`with ${description}, a check is "${expected}"`, () => {
    const results = runs.map((run) => resultOf('a', run))
    assert.deepEqual(statusesOf([checkOf('a')], results), [expected])
  })
}

test('a change to prose invalidates a check that reads it', () => {
  const checks = [checkOf('a', { readsProse: true })]
  assert.deepEqual(statusesOf(checks, [resultOf('a', { prose: 'other' })]), ['not run'])
  assert.deepEqual(statusesOf(checks, [resultOf('a')]), ['passed'])
})

test('the shards of a mutation run share one limit of survivors', () => {
  const survivors = { total: 'mutants', limit: 20 }
  const checks = [checkOf('a', { survivors }), checkOf('b', { survivors }), checkOf('c')]
  const withSecond = (survived: number) => [
    resultOf('a', { survived: 15 }),
    resultOf('b', { survived }),
    resultOf('c'),
  ]
  assert.deepEqual(statusesOf(checks, withSecond(5)), ['passed', 'passed', 'passed'])
  assert.deepEqual(statusesOf(checks, withSecond(6)), ['failed', 'failed', 'passed'])
  const step = { passed: 1, failed: 0, outcomes: [withSecond(6)[1]] }
  const verdict = judgeRun([checks[1]], [step], findStatuses(checks, withSecond(6), tree), false)
  assert.equal(verdict.text, 'mutants: more than 20 mutants have survived.\n\n1 passed, 1 failed')
})

test('only a run with a time limit may leave checks, and it must finish one', () => {
  const checks = [checkOf('a'), checkOf('b')]
  const steps = [{ passed: 1, failed: 0, outcomes: [resultOf('a')] }]
  const expected = { hasPassed: true, text: '\n1 passed, 0 failed, 1 skipped' }
  assert.deepEqual(judgeRun(checks, steps, new Map(), true), expected)
  assert.equal(judgeRun(checks, steps, new Map(), false).hasPassed, false)
  assert.equal(judgeRun(checks, [], new Map(), true).hasPassed, false)
  assert.equal(judgeRun(checks, steps, new Map([[checks[1], 'failed']]), true).hasPassed, false)
  assert.equal(judgeRun([], [], new Map(), true).hasPassed, true)
})

test('the results of all files count in the order of their times, however a file was saved', (t) => {
  const folder = createTemporaryFolder(t)
  const line = (check: string, endedAt: string) => JSON.stringify(resultOf(check, { endedAt }))
  writeFileSync(join(folder, 'a.jsonl'), `\uFEFF${line('3', '2003')}\r\n\r\n${line('1', '2001')}`)
  writeFileSync(join(folder, 'b.jsonl'), `${line('2', '2002')}\n`)
  const results = readResults(folder, assert.fail)
  assert.deepEqual(
    results.map(({ check }) => check),
    ['1', '2', '3'],
  )
})

test('a new failure wins over a success from a machine whose clock is ahead', (t) => {
  const folder = createTemporaryFolder(t)
  const ahead = resultOf('a', { endedAt: '2999-01-01' })
  writeFileSync(join(folder, 'other.jsonl'), JSON.stringify(ahead))
  const failure = { check: 'a', passed: 0, failed: 1, seconds: 1 }
  appendResults(join(folder, 'local.jsonl'), tree, [failure], ahead)
  assert.deepEqual(statusesOf([checkOf('a')], readResults(folder, assert.fail)), ['failed'])
})

test('an incomplete line is reported, and damages no later result', (t) => {
  const file = join(createTemporaryFolder(t), 'local.jsonl')
  appendFileSync(file, 'null\n{"check":"a","source":"s","prose":"p"}\n{"check":"b","pas')
  appendResults(file, tree, [{ check: 'c', passed: 1, failed: 0, seconds: 1 }])
  const warnings: string[] = []
  const results = readResults(join(file, '..'), (text) => warnings.push(text))
  assert.deepEqual(
    results.map(({ check }) => check),
    ['c'],
  )
  assert.deepEqual(warnings, [`${file}: ignoring 3 unreadable lines`])
})

test('a full file becomes the older file, whose results still count', (t) => {
  const folder = createTemporaryFolder(t)
  const file = join(folder, 'local.jsonl')
  writeFileSync(file, JSON.stringify(resultOf('a', { endedAt: '2001' })) + ' '.repeat(2 ** 23))
  appendResults(file, tree, [{ check: 'b', passed: 1, failed: 0, seconds: 1 }])
  assert.ok(existsSync(join(folder, 'local-older.jsonl')) && readFileSync(file).length < 1000)
  assert.deepEqual(
    readResults(folder, assert.fail).map(({ check }) => check),
    ['a', 'b'],
  )
})
