/** The actions on sagas, workflows and partitions. */
import type { Row } from './row.ts'

export const durableRows: Record<string, Row> = {}
