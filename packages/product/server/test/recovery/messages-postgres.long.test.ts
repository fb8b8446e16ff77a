/** Every recovery of PostgreSQL, with one node whose messages are in the database. */
import { recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries(
  { product: 'PostgreSQL', nodeCount: 1, partitionCount: 1, store: 'database' },
  Object.values(recoveries),
)
