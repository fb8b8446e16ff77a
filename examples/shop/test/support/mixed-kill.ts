/**
 * End-to-end atomicity across PostgreSQL and MariaDB. One global transaction spans both with AT,
 * XA, TCC and a message, and a saga follows it. Any process may be killed at any time, and every
 * purchase must end up in all databases or in none.
 *
 * For longer runs, set `KILL_ROUNDS` (default 6), `KILL_SECONDS` (no round starts after this time;
 * default no limit) and `KILL_SEED` (default 2026). For hours, use
 * `node --test --conditions=@settee/source`, which has no time limit.
 */
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { freePort } from '@settee/databases/free-port'
import type { ServiceName } from '../../src/contracts.ts'
import { startShop, type Victim } from '../../src/shop.ts'
import { runFinalAudit, runRounds } from './kill-rounds.ts'

const victims: readonly Victim[] = [
  'order',
  'stock',
  'stock-2',
  'account',
  'shipping',
  'server',
  'postgres',
  'mariadb',
]
const maxRounds = numberOf('KILL_ROUNDS', 6)
const maxSeconds = numberOf('KILL_SECONDS', Infinity)
export const firstSeed = numberOf('KILL_SEED', 2026)

export async function killAndAudit(
  t: TestContext,
  xaServices: ServiceName[],
  seed: number,
): Promise<void> {
  const shop = await startShop({
    db: 'mixed',
    xaServices,
    // Not port 0: an outgoing connection could take an ephemeral port while the control plane is
    // down.
    ports: { http: await freePort(), tx: await freePort(), registry: await freePort(), observe: 0 },
    hasSecondStock: true,
    // Calls to a killed process wait this long. A short timeout allows more rounds.
    purchaseTimeoutMs: 1500,
    // Run the job every second, so that kills interrupt its runs.
    settlementCron: '* * * * * ?',
    bankAnswerMs: 200,
    // The test runner prints this output if the test fails.
    onProgress: (message) => console.log(message),
  })
  t.after(() => shop.stop())
  const reports = await runRounds({
    shop,
    seed,
    victims,
    maxRounds,
    maxMs: maxSeconds * 1000,
    onRound: ({ round, killed, askedCount, boughtCount, seconds, violations }) =>
      console.log(
        `round ${round} of seed ${seed}: killed ${killed.join(', ')}; ${boughtCount} of ` +
          `${askedCount} bought in ${seconds.toFixed(1)} s; ` +
          (violations.join('; ') || 'no violations'),
      ),
  })
  const kills = reports.flatMap(({ killed }) => killed)
  const counts = victims.map(
    (victim) => `${victim} ${kills.filter((killed) => killed === victim).length}`,
  )
  const sum = (of: 'askedCount' | 'boughtCount'): number =>
    reports.reduce((total, report) => total + report[of], 0)
  t.diagnostic(
    `${reports.length} rounds, ${kills.length} kills (${counts.join(', ')}) and as many of the ` +
      `control plane as rounds; ${sum('boughtCount')} of ${sum('askedCount')} bought`,
  )
  assert.deepEqual(
    reports.flatMap(({ violations }) => violations),
    [],
  )
  assert.ok(reports.length > 0)
  await runFinalAudit(shop, t)
}

function numberOf(variable: string, otherwise: number): number {
  const text = process.env[variable]
  return text === undefined ? otherwise : Number(text)
}
