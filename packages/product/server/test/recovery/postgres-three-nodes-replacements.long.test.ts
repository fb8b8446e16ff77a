/** Three nodes, and the failovers and restores of PostgreSQL. */
import { keepsDatabase, recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries(
  { product: 'PostgreSQL', nodeCount: 3, partitionCount: 3 },
  Object.values(recoveries).filter((one) => !keepsDatabase(one)),
)
