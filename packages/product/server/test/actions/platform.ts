/** The actions on settings, the registry, alerts, users and access rules. */
import { accessRows } from './platform/access.ts'
import { alertRows } from './platform/alerts.ts'
import { configRows } from './platform/config.ts'
import { loginRows } from './platform/login.ts'
import { registryRows } from './platform/registry.ts'
import type { Row } from './row.ts'

export const platformRows: Record<string, Row> = {
  ...accessRows,
  ...alertRows,
  ...configRows,
  ...loginRows,
  ...registryRows,
}
