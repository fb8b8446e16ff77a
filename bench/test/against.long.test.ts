import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { readReleaseCommits } from '@settee/releases/published'
import manifest from '../package.json' with { type: 'json' }
import { choosePlans, listLoads } from '../src/against/plans.ts'
import type { ComparedRow } from '../src/against/results.ts'

const metrics = ['opsPerSecond', 'cpuUsPerOp', 'serverCpuUsPerOp', 'p50Ms', 'p99Ms']
const versions = { candidate: manifest.version, baseline: '0.3.0' }

async function bench(...words: string[]) {
  const main = join(import.meta.dirname, '../src/main.ts')
  const child = spawn(process.execPath, [main, ...words])
  const [stdout, stderr, [status]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
  ])
  return { status, stdout, stderr }
}

for (const name of listLoads()) {
  test(`${name} runs with the working tree and with 0.3.0, each with its own code`, async () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'settee-against-'))
    const file = join(folder.path, 'rows.json')
    const { status, stdout, stderr } = await bench(
      name,
      '--against',
      '0.3.0',
      '--quick',
      '--json',
      file,
    )
    assert.equal(status, 0, stdout + stderr)
    const services = ['order', 'stock', 'account', 'shipping', 'mail'].map(
      (one) => `${one} service`,
    )
    const processes = ['application', 'server', ...(name === 'shop' ? services : [])].join(', ')
    for (const [side, version] of Object.entries(versions))
      assert.ok(stdout.includes(`verified ${side}, server ${version}: ${processes}\n`), stdout)

    const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
    const rows = lines.map((line) => JSON.parse(line) as ComparedRow)
    const expected = (await choosePlans(name, []))
      .flatMap(({ cases }) => cases)
      .flatMap(() => metrics)
      .flatMap((metric) =>
        Object.entries(versions).map((side) => [name, 'settee', metric, ...side]),
      )
    const found = rows.map((row) => [row.name, row.system, row.metric, row.side, row.version])
    assert.deepEqual(found, expected)
    for (const row of rows) {
      assert.ok(row.value > 0 && row.quick, JSON.stringify(row))
      if (row.side === 'candidate') continue
      assert.ok(row.commit!.startsWith(readReleaseCommits().get('0.3.0')!))
      assert.ok(row.ratioLow! <= row.ratio && row.ratio <= row.ratioHigh!, JSON.stringify(row))
      assert.equal(row.verdict === undefined, row.metric.endsWith('Ms'))
    }
  })
}

test('a release without workflows, an unknown release and a wrong option are refused', async () => {
  const refusals = [
    ['workflow --against 0.2.0 --candidate 0.3.0', /^0\.2\.0 lacks a feature .*defineWorkflow/m],
    ['tx --against 9.9.9', /neither a git commit nor one of the releases .*0\.3\.0/],
    ['tx --against 0.3.0 --starts 3', /even number/],
    ['tx --starts 4', /need --against/],
  ] as const
  for (const [words, message] of refusals) {
    const { status, stderr } = await bench(...words.split(' '))
    assert.equal(status, 1, stderr)
    assert.match(stderr, message)
  }
})
