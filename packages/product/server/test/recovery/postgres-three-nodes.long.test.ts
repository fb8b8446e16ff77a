// covers: server cluster journal scheduler
/** Every recovery of PostgreSQL, with three nodes. */
import { recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries(
  { product: 'PostgreSQL', nodeCount: 3, partitionCount: 3 },
  Object.values(recoveries),
)
