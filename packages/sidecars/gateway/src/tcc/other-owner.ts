/** How a provider tells its gateway that a try is pending under another name than the key has. */
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { gatewayError } from '../errors.ts'

const code = 'SETTEE_GATEWAY_ACTION_MISPLACED'

/** The name is in the message, which every protocol carries. @format */
export function otherOwnerError(site: string): SetteeError {
  return gatewayError(code, `the action was tried by the site "${site}"`)
}

export function findOwner(error: unknown): string | undefined {
  if (!isSetteeError(error, code)) return undefined
  return /tried by the site "([a-z\d-]{1,63})"/.exec(error.message)?.[1]
}
