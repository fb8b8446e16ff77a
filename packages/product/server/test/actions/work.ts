/** The actions on transactions, messages and jobs. */
import type { Row } from './row.ts'

export const workRows: Record<string, Row> = {}
