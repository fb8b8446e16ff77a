import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import {
  defaultLimits,
  runTestFiles,
  TestRunStopped,
  type FileResult,
  type TestLimits,
} from './test-run.ts'

async function runSources(...sources: readonly string[]): Promise<readonly FileResult[]> {
  return runWithin(defaultLimits, ...sources)
}

async function runWithin(
  limits: TestLimits,
  ...sources: readonly string[]
): Promise<readonly FileResult[]> {
  const directory = await mkdtemp(join(tmpdir(), 'settee-test-run-'))
  const header = "import { before, describe, test } from 'node:test'\n"
  try {
    const files = sources.map((_, index) => join(directory, `file-${index}.mts`))
    await Promise.all(files.map((file, index) => writeFile(file, header + sources[index])))
    return await runTestFiles(files, () => {}, limits)
  } finally {
    await rm(directory, { recursive: true })
  }
}

function countsOf(results: readonly FileResult[]): number[][] {
  return results.map(({ passed, failed, skipped }) => [passed, failed, skipped])
}

test('tests are counted by file, suites and parents of failed subtests are not', async () => {
  const results = await runSources(
    `test('one', () => {}); describe('group', () => test('two', () => {}))`,
    `test('parent', async (t) => { await t.test('child', () => { throw new Error('boom') }) })
     test('later', { skip: true }, () => {})`,
  )
  assert.deepEqual(countsOf(results), [
    [2, 0, 0],
    [0, 1, 1],
  ])
  assert.match(results[1]!.reports[0]!, /file-1\.mts > parent > child\n\s+Error: boom/)
})

test('a file that throws on loading fails, even behind tests, and spares the others', async () => {
  const results = await runSources(
    `test('fine', () => {}); throw new Error('broken file')`,
    `test('one', () => {})`,
  )
  assert.ok(results[0]!.failed > 0)
  assert.match(results[0]!.reports[0]!, /broken file/)
  assert.deepEqual(countsOf(results)[1], [1, 0, 0])
})

test('a failed hook fails its tests', async () => {
  const [result] = await runSources(
    `describe('group', () => {
      before(() => { throw new Error('no hook') })
      test('a', () => {})
    })`,
  )
  assert.equal(result!.passed, 0)
  assert.ok(result!.failed > 0)
  assert.match(result!.reports.join('\n'), /no hook/)
})

test('a file loads after the last hook of the file before it, also if that hook fails', async () => {
  const results = await runSources(
    `import { after } from 'node:test'
     test('a', () => {})
     after(() => { globalThis.hasEnded = true; throw new Error('boom') })`,
    `if (!globalThis.hasEnded) throw new Error('too early'); test('b', () => {})`,
  )
  assert.deepEqual(
    results.map(({ passed, failed }) => [passed, failed]),
    [
      [1, 1],
      [1, 0],
    ],
  )
})

test('a file without a test fails', async () => {
  const [result] = await runSources('')
  assert.deepEqual(countsOf([result!]), [[0, 1, 0]])
  assert.match(result!.reports[0]!, /defines no test/)
})

test('a test that ends the process fails, and the files behind it run in a new one', async () => {
  const results = await runSources(
    `test('before', () => {})`,
    `test('exits', () => new Promise(() => setTimeout(() => process.exit(0), 10)))`,
    `test('behind', () => {})`,
  )
  assert.deepEqual(countsOf(results), [
    [1, 0, 0],
    [0, 1, 0],
    [1, 0, 0],
  ])
  assert.match(results[1]!.reports[0]!, /> exits\n\s+.* ended early \(exit code 0\)/)
})

test('a file that ends the process while it loads fails alone', async () => {
  const results = await runSources(`test('fine', () => {})`, `process.exit(3)`)
  assert.deepEqual(countsOf(results), [
    [1, 0, 0],
    [0, 1, 0],
  ])
  assert.match(results[1]!.reports[0]!, /ended early \(exit code 3\)/)
})

test('a process that ends with an error after its tests fails', async () => {
  const [result] = await runSources(
    `test('a', () => {}); process.on('exit', () => { process.exitCode = 9 })`,
  )
  assert.deepEqual(countsOf([result!]), [[1, 1, 0]])
  assert.match(result!.reports[0]!, /ended early \(exit code 9\)/)
})

test('an error that arrives after its file has ended names that file', async () => {
  const results = await runSources(
    `const { promise, resolve } = Promise.withResolvers()
     globalThis.proceed = resolve
     test('a', () => void promise.then(() => Promise.reject(new Error('too late'))))`,
    `test('b', () => new Promise((done) => setImmediate(done, proceed())))`,
  )
  assert.deepEqual(countsOf(results), [
    [1, 0, 0],
    [1, 1, 0],
  ])
  assert.match(results[1]!.reports[0]!, /Test "a" at \S*file-0\.mts.*too late/)
})

test('a hanging test is killed after the silence limit and named', async () => {
  const [result] = await runWithin(
    { ...defaultLimits, silenceMs: 4000 },
    `test('hangs', () => new Promise(() => setInterval(() => {}, 99)))`,
  )
  assert.deepEqual(countsOf([result!]), [[0, 1, 0]])
  assert.match(result!.reports[0]!, /> hangs\n\s+nothing came for 4 s while this ran/)
})

test('the run stops with the reason when a database cannot start', async () => {
  await assert.rejects(
    runSources(
      `describe('group', () => {
        before(() => {
          throw Object.assign(new Error('no room'), { code: 'SETTEE_DATABASE_NOT_STARTED' })
        })
        test('a', () => {})
        test('hangs', () => new Promise(() => setInterval(() => {}, 99)))
      })`,
    ),
    (error) => error instanceof TestRunStopped && error.message === 'no room',
  )
})

test('a process that does not end fails, and the report says what keeps it', async () => {
  const limits = { ...defaultLimits, exitMs: 8000 }
  const cases = [
    ['setInterval(() => {}, 99)', /left open: .*Timeout/],
    [
      `process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))`,
      /its main thread is blocked/,
    ],
    [
      `const { spawn } = await import('node:child_process')
       const untilClosed = 'setInterval(() => process.stdout.write("."), 200)'
       spawn(process.execPath, ['-e', untilClosed], { stdio: 'inherit' }).unref()`,
      /a process that it started still holds its output/,
    ],
  ] as const
  const check = async ([code, reason]: (typeof cases)[number]) => {
    const [result] = await runWithin(limits, `test('lingers', async () => { ${code} })`)
    assert.deepEqual(countsOf([result!]), [[1, 1, 0]])
    assert.match(result!.reports[0]!, /did not end within 8 s/)
    assert.match(result!.reports[0]!, reason)
  }
  await Promise.all(cases.map(check))
})
