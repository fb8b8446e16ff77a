/** The actions on the control plane itself. */
import type { Row } from './row.ts'

export const installationRows: Record<string, Row> = {}
