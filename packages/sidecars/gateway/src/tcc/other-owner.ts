/** How a provider tells its gateway that a try is pending under another name than the key has. */
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { gatewayError } from '../errors.ts'

const code = 'SETTEE_GATEWAY_ACTION_MISPLACED'

export function otherOwnerError(site: string): SetteeError {
  return gatewayError(code, `the action was tried by the site "${site}"`, { details: { site } })
}

export function findOwner(error: unknown): string | undefined {
  if (!isSetteeError(error, code)) return undefined
  const { site } = error.details
  return typeof site === 'string' ? site : undefined
}
