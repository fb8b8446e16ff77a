/** A short part of the table of recoveries. The long tests have all of it. */
import { recoveries } from './recoveries.ts'
import { testRecoveries } from './table.ts'

const topology = { product: 'PostgreSQL', nodeCount: 1, partitionCount: 1 } as const

testRecoveries(topology, [recoveries.restart, recoveries.oldPrimary])
testRecoveries({ ...topology, store: 'database' }, [recoveries.restart])
