/** The actions on transactions, messages and jobs. */
import type { Row } from './row.ts'
import { txRows } from './tx.ts'

export const workRows: Record<string, Row> = { ...txRows }
