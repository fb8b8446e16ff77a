/** Three nodes, and the recoveries after which the same PostgreSQL database goes on. */
import { keepsDatabase, recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries(
  { product: 'PostgreSQL', nodeCount: 3, partitionCount: 3 },
  Object.values(recoveries).filter(keepsDatabase),
)
