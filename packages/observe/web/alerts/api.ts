/** Alerts, as the page asks for them. */
import { alertsApi } from '../../src/alerts/api.ts'

export const alerts = { module: 'alerts', contract: alertsApi } as const
