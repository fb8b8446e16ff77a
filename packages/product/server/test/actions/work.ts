/** The actions on transactions, messages and jobs. */
import { jobRows } from './job.ts'
import { mqStoreRows } from './mq-store.ts'
import { mqRows } from './mq.ts'
import type { Row } from './row.ts'
import { txRows } from './tx.ts'

export const workRows: Record<string, Row> = { ...txRows, ...mqRows, ...mqStoreRows, ...jobRows }
