import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readDurations } from '../testing/schedule.ts'
import { findTestFiles, tierOf } from '../testing/tiers.ts'
import { openRepository } from '../tidy/repository.ts'
import { rootDirectory } from '../tool.ts'
import { expectSeconds, expectWallSeconds, maxCheckSeconds, type Check } from './check.ts'
import { listChangedChecks, listLongChecks, listShortChecks } from './checks.ts'
import { shardCounts } from './long-form.ts'
import { readOptions, selectByName } from './options.ts'
import { selectShard } from './shards.ts'

const checkout = { repository: openRepository(rootDirectory), testFiles: findTestFiles() }
const durations = readDurations()
const short = listShortChecks(checkout)
const long = listLongChecks(checkout, 1)
const namesOf = (checks: readonly Check[]) => checks.map(({ name }) => name).toSorted()
const find = (name: string) => long.find((check) => check.name === name)!

test('the long form has every test file, and the short form all but the long tests', () => {
  const filesOf = (checks: Check[]) => namesOf(checks.filter(({ name, file }) => name === file))
  assert.deepEqual(filesOf(long), checkout.testFiles)
  const notLong = checkout.testFiles.filter((file) => tierOf(file) !== 'long')
  assert.deepEqual(filesOf(short), notLong)
})

test('a name has one command, so the result of one form also counts for the other', () => {
  for (const checks of [short, long]) assert.equal(new Set(namesOf(checks)).size, checks.length)
  for (const check of short) assert.deepEqual(find(check.name) ?? check, check)
})

test('the tables of the long form name only what exists', () => {
  for (const { file } of long) assert.ok(file === undefined || checkout.testFiles.includes(file))
  for (const [program, count] of Object.entries(shardCounts)) {
    const shards = long.filter(({ name }) => name.replace(/(, \w+)? \d+\/\d+$/, '') === program)
    assert.equal(shards.length, count, program)
  }
})

test('no check has a recorded duration of more than 15 minutes', () => {
  const slow = [...short, ...long].filter((one) => expectSeconds(one, durations) > maxCheckSeconds)
  assert.deepEqual(namesOf(slow), [])
})

for (const [form, checks, count] of [
  ['short', short, 8],
  ['long', long, 12],
] as const) {
  test(`${count} shards of the ${form} form have each check once, and similar durations`, () => {
    const read = (file: string) => checkout.repository.read(file)!
    const shards = Array.from({ length: count }, (_, index) =>
      selectShard(checks, { number: index + 1, count }, durations, read),
    )
    assert.deepEqual(namesOf(shards.flat()), namesOf(checks))
    const seconds = shards.map((shard) => expectWallSeconds(shard, durations))
    assert.ok(Math.max(...seconds) < 1.1 * Math.min(...seconds), seconds.join())
  })
}

test('--changed runs a selected long test, and no program that only the long form runs', () => {
  const name = 'examples/shop/test/kill.long.test.ts'
  const checks = listChangedChecks(checkout, [
    { kind: 'long', name, reason: '' },
    { kind: 'interop', name: 'kubernetes', reason: '' },
  ])
  const slower = checks.filter(({ queue }) => queue !== 'unit')
  assert.deepEqual(namesOf(slower), ['check', name, 'once'])
  assert.deepEqual(slower.at(-1)!.command.words, ['npm', 'run', 'test:long', '--'])
})

test('the checks of the docs read prose, and the others do not', () => {
  const reading = {
    check: true,
    'documentation site': true,
    'interop spring, all': true,
    'tools/docs/test/blocks.integration.test.ts': true,
    'packages/product/settee/test/install/tutorial.long.test.ts': true,
    'packages/transactions/at/test/sql-support/table.test.ts': true,
    'examples/shop/test/kill.long.test.ts': false,
    'packages/transactions/tx/src/core/machine.test.ts': false,
    'bench sql': false,
  }
  for (const [name, reads] of Object.entries(reading)) assert.equal(find(name).readsProse, reads)
})

test('names select steps and files by their beginning, and --except omits them', () => {
  const select = (...args: string[]) => namesOf(selectByName(short, readOptions(args)))
  assert.deepEqual(select('sim s', '--except', 'sim sc'), ['sim saga', 'sim state'])
  assert.deepEqual(select('scripts/ci/checks'), ['scripts/ci/checks.test.ts'])
  assert.deepEqual(select('./scripts/ci/checks'), ['scripts/ci/checks.test.ts'])
  assert.deepEqual(select('--changed', '--except', 'long'), namesOf(short))
  assert.deepEqual(select('interop/', '--except', 'interop'), select('interop/'))
  assert.throws(() => select('--except', 'simm'), /begins with "simm"[^]*\n {2}sim saga\n/)
})

for (const [args, message] of [
  ['--shard 0/2', /--shard must be I\/N/],
  ['--shard 3/2', /--shard must be I\/N/],
  ['--minutes 0', /--minutes must be a number above 0/],
  ['--minutes 10m', /--minutes must be a number above 0/],
  ['--long --changed', /exclude each other/],
  ['--status --resume', /exclude each other/],
  ['--changed main sim', /one BASE/],
  ['--resum', /Unknown option/],
] as const) {
  test(`${args} is refused`, () => assert.throws(() => readOptions(args.split(' ')), message))
}
