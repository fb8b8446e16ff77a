/** Runs `.ci/run` with an `npm` that only records its arguments, and fails where a test asks it to. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { test } from 'node:test'
import { parse } from 'yaml'
import { findTestFiles, selectFiles, tierOf, type Tier } from './testing/tiers.ts'
import { rootDirectory } from './tool.ts'

const recordingNpm = `#!/bin/bash
echo "$*" >>"$CALLS"
case "$*" in
  "$FAILS") echo 'FAIL the reason'; echo '1 passed, 2 failed'; exit 1 ;;
  "$CRASHES") exit 3 ;;
  *) echo '1 passed, 0 failed' ;;
esac
`

function runCi(names: string[], variables: Record<string, string> = {}) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'ci-'))
  const CALLS = join(folder.path, 'calls')
  writeFileSync(CALLS, '')
  writeFileSync(join(folder.path, 'npm'), recordingNpm, { mode: 0o755 })
  const { status, stdout } = spawnSync('bash', [join(rootDirectory, '.ci/run'), ...names], {
    env: { ...process.env, PATH: `${folder.path}:${process.env['PATH']}`, CALLS, ...variables },
    encoding: 'utf8',
  })
  const calls = readFileSync(CALLS, 'utf8').split('\n').slice(0, -1)
  return { status, stdout, calls: calls.filter((call) => !call.endsWith('--build')) }
}

function listNames(kind: 'step' | 'job'): string[] {
  return new RegExp(`^Each ${kind}: (.*)`, 'm').exec(runCi(['--help']).stdout)![1]!.split(' ')
}

function listPrograms(pattern: string): string[] {
  return globSync(pattern, { cwd: rootDirectory }).map((path) => basename(path, '.ts'))
}

test('a run passes if every command does, and counts the tests of each', () => {
  const { status, stdout, calls } = runCi([])
  assert.equal(status, 0)
  assert.ok(stdout.endsWith(`\n${calls.length} passed, 0 failed\n`), stdout)
  for (const call of ['test', 'run check', 'run test:system', 'run test:integration'])
    assert.ok(calls.includes(call), call)
  for (const name of listPrograms('packages/*/*/sim/*.ts'))
    assert.ok(calls.includes(`run sim -- ${name} --seeds=short --workers=1`), name)
})

test('a failure in the background or among the peers fails the run, and stops no other step', () => {
  const variables = { FAILS: 'run check', CRASHES: 'run interop -- rpc --short' }
  const { status, stdout, calls } = runCi([], variables)
  assert.equal(status, 1)
  assert.equal(calls.length, runCi([]).calls.length)
  assert.match(stdout, /=== Summary[^]*=== check has failed\nFAIL the reason/)
  assert.match(stdout, /=== Summary[^]*=== interop rpc has failed/)
  assert.ok(stdout.endsWith(`\n${calls.length - 1} passed, 3 failed\n`), stdout)
})

test('an unknown name fails, and runs nothing', () => {
  assert.partialDeepStrictEqual(runCi(['systme']), { status: 1 })
  assert.deepEqual(runCi(['systme']).calls, [])
})

test('the jobs run every long test and benchmark, and each of their words selects a test', () => {
  const calls = ['all', ...listNames('job')].flatMap((name) => runCi([name]).calls)
  const files = findTestFiles()
  const selected = calls.flatMap((call) => {
    const [, tier = 'unit', words] = /^(?:test|run test:(\w+)) -- (.*)/.exec(call) ?? []
    if (words === undefined) return []
    const selection = selectFiles(files, tier as Tier, words.split(' '))
    assert.deepEqual(selection.problems, [])
    return selection.files
  })
  const long = files.filter((file) => tierOf(file) === 'long')
  assert.deepEqual(new Set(long).difference(new Set(selected)), new Set())
  for (const name of listPrograms('bench/suites/*.ts'))
    assert.ok(calls.includes(`run bench -- ${name}`), name)
})

test('a job draws a fresh seed, and repeats the one in SEED', () => {
  assert.ok(runCi(['seeds'], { SEED: '77' }).calls.includes('run sim -- tx --seeds=long --seed=77'))
  const runs = new Set([1, 2, 3].map(() => runCi(['mutants-work']).calls.at(-1)))
  assert.ok(runs.size > 1)
})

test('the workflows run every step, and every job but Kubernetes', () => {
  const jobsOf = (name: string) =>
    parse(readFileSync(join(rootDirectory, `.github/workflows/${name}.yml`), 'utf8')).jobs
  const steps = jobsOf('checks').step.strategy.matrix.name
  assert.deepEqual(new Set([...steps, 'all']), new Set(listNames('step')))
  const jobs = jobsOf('nightly').job.strategy.matrix.name
  assert.deepEqual(new Set([...jobs, 'kubernetes']), new Set(listNames('job')))
})
