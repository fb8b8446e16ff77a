/** The API of alerts, for the console's queries. */
import { alertsApi, type Alert } from '../../src/alerts/api.ts'

export const alerts = { module: 'alerts', contract: alertsApi } as const

/** Whether the alert fires, and its condition is not known to have ended. */
export function isActive({ state, isRecovering }: Alert): boolean {
  return state === 'firing' && isRecovering !== true
}
