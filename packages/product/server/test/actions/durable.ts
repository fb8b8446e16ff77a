/** The actions on sagas, workflows and partitions. */
import { partitionRows } from './partition.ts'
import type { Row } from './row.ts'
import { sagaRows } from './saga.ts'
import { workflowRows } from './workflow.ts'

export const durableRows: Record<string, Row> = { ...sagaRows, ...workflowRows, ...partitionRows }
