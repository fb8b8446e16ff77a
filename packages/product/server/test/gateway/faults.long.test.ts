/**
 * Many seeds of the faults between sites. In every second one, a site has two nodes.
 * `.ci/run seeds` repeats this file with fresh seeds.
 */
import { after, test } from 'node:test'
import { sharePostgres } from '@settee/databases/shared'
import { runFaults } from '../support/site-faults.ts'

const [first, last = first] = (process.env['FAULT_SEEDS'] ?? '1-20').split('-').map(Number)
const database = await sharePostgres()
after(() => database.stop())

for (let seed = first!; seed <= last!; seed++) {
  test(`pending work survives the faults of seed ${seed}`, async (t) => {
    const options = { seed, stepCount: 10, databaseUrl: seed % 2 === 0 ? database.url : undefined }
    t.diagnostic(
      await runFaults(options, `FAULT_SEEDS=${seed} npm run test:long -- gateway/faults`),
    )
  })
}
