/** The restart and the failovers of MySQL, or of MariaDB with DATABASE_MYSQL_FLAVOUR. */
import { recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

testRecoveries({ product: 'MySQL', nodeCount: 1, partitionCount: 2 }, [
  recoveries.restart,
  recoveries.promotion,
  recoveries.oldPrimary,
])
