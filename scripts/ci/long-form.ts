/**
 * What `.ci/run --long` repeats or divides. When a check takes more than 15 minutes, give it more
 * runs or shards here.
 */

export interface RepeatedTest {
  readonly file: string
  readonly env: Readonly<Record<string, string>>
  /** Default 1. Each further run gets another `KILL_SEED`. */
  readonly runCount?: number
}

/** Tests that run again with more kills or seeds. */
export const repeatedTests: readonly RepeatedTest[] = [
  { file: 'examples/shop/test/kill.long.test.ts', env: { KILL_ROUNDS: '50' }, runCount: 4 },
  { file: 'examples/shop/test/mixed-kill.long.test.ts', env: { KILL_ROUNDS: '25' }, runCount: 8 },
  {
    file: 'packages/data/dbproxy/test/bank.integration.test.ts',
    env: { KILL_ROUNDS: '50' },
    runCount: 4,
  },
  { file: 'packages/data/dbproxy/test/bank.long.test.ts', env: { KILL_ROUNDS: '50' }, runCount: 4 },
  { file: 'packages/data/kv/test/faults.integration.test.ts', env: { KILL_ROUNDS: '200' } },
  { file: 'packages/data/kv/test/faults.long.test.ts', env: { KILL_ROUNDS: '200' } },
  { file: 'packages/data/state/test/kill.long.test.ts', env: { KILL_ROUNDS: '100' }, runCount: 2 },
  {
    file: 'packages/product/server/test/gateway/topics-kill.long.test.ts',
    env: { KILL_ROUNDS: '25' },
    runCount: 8,
  },
  {
    file: 'packages/product/server/test/gateway/faults.long.test.ts',
    env: { FAULT_SEEDS: '21-40' },
  },
  { file: 'packages/data/dbproxy/test/differential.test.ts', env: { DIFFERENTIAL_SEEDS: '6' } },
  {
    file: 'packages/data/dbproxy/test/differential.integration.test.ts',
    env: { DIFFERENTIAL_SEEDS: '6' },
  },
  {
    file: 'packages/transactions/at/src/postgres/undo-property.system.test.ts',
    env: { UNDO_SEEDS: '220' },
  },
  ...['postgres', 'mysql', 'mariadb'].flatMap((dialect) =>
    ['401-800', '801-1200', '1201-1600', '1601-2000'].map((seeds) => ({
      file: `packages/transactions/at/test/generated-schemas/${dialect}.long.test.ts`,
      env: { SCHEMA_SEEDS: seeds },
    })),
  ),
]

/** Beside all integration tests. */
export const testsOnMariadb: readonly string[] = ['packages/data/dbproxy/test/bank.long.test.ts']

/** Beside the tests that the short form repeats there. */
export const testsOnPlainMachine: readonly string[] = [
  'packages/product/settee/test/install/init.test.ts',
]

/** Further runs of the shop's audit, with their flags. */
export const shopRuns: Readonly<Record<string, readonly string[]>> = {
  'once, PostgreSQL': ['--db', 'postgres', '--mesh', '--python'],
  'once, with Java': ['--java'],
}

/** The programs that run in more than one shard. */
export const shardCounts: Readonly<Record<string, number>> = {
  'interop kubernetes': 2,
  'sim consensus': 4,
  'sim kv': 4,
  'sim partitions': 2,
  'sim raft': 4,
  'sim scheduler-eviction': 2,
  'sim workflow': 2,
  'sim workflow-features': 2,
  // Each shard of mutants first measures all tests, so more shards cost more time in total.
  'mutants saga': 2,
  'mutants scheduler': 2,
  'mutants tcc-xa': 2,
  'mutants tx': 2,
  'bench at': 2,
  'bench boot': 2,
  'bench mq': 2,
  'bench partitions': 2,
  'bench scale': 4,
  'bench scheduler': 3,
  'bench tx': 3,
  'bench workflow': 4,
}
