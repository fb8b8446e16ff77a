/** Every recovery of PostgreSQL, with one node. */
import { recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries(
  { product: 'PostgreSQL', nodeCount: 1, partitionCount: 1 },
  Object.values(recoveries),
)
