/**
 * Runs a sample of the differential tests' exchanges through Envoy and through a sidecar. The ends
 * must see the same, except for the differences that the manual lists.
 */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { envoyVersion } from '@settee/interop/install'
import type { CheckGroup, Report } from '@settee/interop/report'
import type { TestSetOptions } from '@settee/interop/suite'
import {
  assertTransparent,
  chooseSeeds,
  findDifferences,
} from '../../../../packages/sidecars/mesh/test/differential/compare.ts'
import type { Suite } from '../../../../packages/sidecars/mesh/test/differential/compare.ts'
import { http1Suite } from '../../../../packages/sidecars/mesh/test/differential/http1.ts'
import { http2Suite } from '../../../../packages/sidecars/mesh/test/differential/http2/suite.ts'
import { sidecarPaths } from '../../../../packages/sidecars/mesh/test/differential/paths.ts'
import { tcpSuite } from '../../../../packages/sidecars/mesh/test/differential/tcp.ts'
import { http1Differences } from './http1.ts'
import { http2Differences } from './http2.ts'
import { leaveOut, type KnownDifference } from './known.ts'
import { envoyPath } from './path.ts'
import { installEnvoy } from './process.ts'
import { tcpDifferences } from './tcp.ts'

const page = join(import.meta.dirname, '../../../../docs/sidecar/envoy.md')
const command = 'npm run interop -- mesh envoy'
const comparison = { paths: [envoyPath], baseline: sidecarPaths[0]! }
const timeoutMs = 600_000
/** Some listed differences show as an exchange that waits for ever. */
const hangMs = 5000

export function build(): Promise<unknown> {
  return installEnvoy()
}

export async function runTestSet(report: Report, { all }: TestSetOptions): Promise<void> {
  report.peer('Envoy', envoyVersion)
  async function run<Scenario, Seen>(
    protocol: string,
    suite: Suite<Scenario>,
    known: readonly KnownDifference<Scenario, Seen>[],
  ): Promise<void> {
    const group = report.group(`Envoy, ${protocol}`)
    await group.check('the manual lists the known differences', async () => {
      assert.deepEqual(
        readSubjects(protocol).toSorted(),
        known.map((one) => one.subject).toSorted(),
      )
    })
    const seeds = chooseSeeds(all ? 1000 : 200)
    const compare = async (): Promise<string> => {
      await using stack = new AsyncDisposableStack()
      await assertTransparent(stack, leaveOut(suite, known), { ...comparison, seeds, command })
      return `${seeds.length} seeds`
    }
    await group.check('there is no other difference', compare, timeoutMs)
    if (all) await checkEachExists(group, suite, known, seeds)
  }
  await run('HTTP/1.1', http1Suite, http1Differences)
  await run('HTTP/2', http2Suite, http2Differences)
  await run('TCP', tcpSuite, tcpDifferences)
}

/** An entry that Envoy no longer needs would hide exchanges for nothing. */
async function checkEachExists<Scenario, Seen>(
  group: CheckGroup,
  suite: Suite<Scenario>,
  known: readonly KnownDifference<Scenario, Seen>[],
  seeds: readonly number[],
): Promise<void> {
  for (const one of known) {
    const find = async (): Promise<string> => {
      await using stack = new AsyncDisposableStack()
      const exposed = leaveOut(
        suite,
        known.filter((other) => other !== one),
      )
      const found = findDifferences(stack, exposed, { ...comparison, seeds, timeoutMs: hangMs })
      const { value } = await found.next()
      assert.ok(value !== undefined, 'no seed shows this difference')
      return `seed ${value.seed}`
    }
    await group.check(`still differs: ${one.subject}`, find, timeoutMs)
  }
}

/** Returns the first cell of each row whose second cell names the protocol. */
function readSubjects(protocol: string): string[] {
  return readFileSync(page, 'utf8')
    .split('\n')
    .map((line) => line.split('|').map((cell) => cell.trim()))
    .filter(([, , protocols]) => protocols?.split(', ').includes(protocol))
    .map(([, subject]) => subject!)
}
