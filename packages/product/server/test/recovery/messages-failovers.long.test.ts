/** Failovers with messages in the database: three nodes on PostgreSQL, and one on MySQL. */
import { recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries({ product: 'PostgreSQL', nodeCount: 3, partitionCount: 1, store: 'database' }, [
  recoveries.promotion,
  recoveries.oldPrimary,
])
testRecoveries({ product: 'MySQL', nodeCount: 1, partitionCount: 1, store: 'database' }, [
  recoveries.restart,
  recoveries.promotion,
  recoveries.oldPrimary,
])
