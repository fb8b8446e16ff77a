/** How a provider tells its gateway that a try is pending under another name than the key has. */
import { isSetteeError, type SetteeError } from '@settee/kit/internal'
import { gatewayError } from '../errors.ts'

const code = 'SETTEE_GATEWAY_ACTION_MISPLACED'

/** Gateways of 0.3.0 read the name from the message. @format */
export function otherOwnerError(site: string): SetteeError {
  return gatewayError(code, `the action was tried by the site "${site}"`, { details: { site } })
}

export function findOwner(error: unknown): string | undefined {
  if (!isSetteeError(error, code)) return undefined
  const { site } = error.details
  return typeof site === 'string' ? site : siteOfOldRelease(error.message)
}

/** A provider of 0.3.0 sends no details. */
function siteOfOldRelease(message: string): string | undefined {
  return /tried by the site "([a-z\d-]{1,63})"/.exec(message)?.[1]
}
