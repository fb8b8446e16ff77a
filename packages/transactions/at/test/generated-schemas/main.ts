/** Runs seeds from the command line, and prints each failure and what the seeds have exercised. */
import { parseArgs } from 'node:util'
import { openMysql } from './mysql-database.ts'
import { openPostgres } from './postgres-database.ts'
import { formatFailure, reduceFailure, runSeed } from './seed.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '1' },
    reduce: { type: 'boolean' },
    help: { type: 'boolean' },
  },
})
const dialect = (['postgres', 'mysql', 'mariadb'] as const).find((one) => one === positionals[0])
const seeds = values.seed
  .split(',')
  .flatMap((first) => Array.from({ length: Number(values.seeds) }, (_, n) => Number(first) + n))
if (values.help || dialect === undefined || seeds.length === 0 || !seeds.every(Number.isInteger)) {
  console.error('usage: main.ts postgres|mysql|mariadb [--seed FIRST,…] [--seeds COUNT] [--reduce]')
  process.exit(values.help ? 0 : 2)
}

await using database = await (dialect === 'postgres' ? openPostgres() : openMysql(dialect))
const counts = new Map<string, number>()
const count = (event: string): void => void counts.set(event, (counts.get(event) ?? 0) + 1)
let failed = 0
for (const [done, seed] of seeds.entries()) {
  if (done > 0 && done % 100 === 0) console.log(`${done} of ${seeds.length} seeds have run\n`)
  const failure = await runSeed(database, seed, { count })
  if (failure === undefined) continue
  failed++
  console.log(
    `${formatFailure(values.reduce ? await reduceFailure(database, failure) : failure)}\n`,
  )
}
console.log(
  Array.from(counts, ([event, total]) => `${event} ${total}`)
    .toSorted()
    .join(', '),
)
console.log(`${seeds.length - failed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
