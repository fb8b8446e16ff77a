/**
 * Runs seeded histories: `node main.ts postgres|mysql|mariadb FIRST-LAST`. It prints each violation
 * and a summary. With PLANTED_FAULT (faults.ts), it stops at the first violation.
 */
import { Violation } from './history.ts'
import { runSeed } from './run-seed.ts'
import { Site, type Database } from './site.ts'

const [database, range = '1'] = process.argv.slice(2) as [Database, string?]
const [first, last = first] = range.split('-').map(Number) as [number, number?]
const counts = new Map<string, number>()
const count = (name: string, by = 1) => counts.set(name, (counts.get(name) ?? 0) + by)

let failedCount = 0

for (let seed = first; seed <= last;) {
  // After a violation, the next seed gets new databases.
  await using site = new Site()
  await site.open(database)
  try {
    for (; seed <= last; seed++) {
      const startMs = performance.now()
      const { fault, history } = await runSeed(site, seed)
      count(fault)
      count('snapshots checked', history.views.length)
      for (const { outcome } of history.transfers) count(`transfers ${outcome}`)
      count('duplicates refused', history.payments.filter(({ isDuplicate }) => isDuplicate).length)
      console.log(`seed ${seed}, ${fault}: passed in ${Math.round(performance.now() - startMs)} ms`)
    }
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    console.log(`seed ${seed++} violates ${error.message}`)
    process.exitCode = 1
    failedCount++
    if (process.env['PLANTED_FAULT'] !== undefined) process.exit()
  }
}
console.log(
  [...counts]
    .map(([name, value]) => `${name}: ${value}`)
    .toSorted()
    .join(', '),
)
console.log(`${last - first + 1 - failedCount} passed, ${failedCount} failed`)
