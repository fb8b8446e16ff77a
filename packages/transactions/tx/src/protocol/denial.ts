/** Settee's additions to Seata's protocol for access rules. */
import { SetteeError } from '@settee/kit/internal'
import type { Result } from './result.ts'

export const deniedCode = 'SETTEE_ACCESS_DENIED'
/** Seata has no exception code for it, so the text of the response names it. @format */
const denialPrefix = `TransactionException[${deniedCode}: `

/** The right that the confirm of a branch will need. @format */
export type RequiredRight = readonly [action: 'send' | 'enqueue', resource: string]

/** Returns the error of a response by which an access rule has refused the request. */
export function readDenial({ msg }: Result): SetteeError | undefined {
  if (!msg.startsWith(denialPrefix)) return undefined
  return new SetteeError(deniedCode, false, msg.slice(denialPrefix.length, -1), { status: 403 })
}

/** Reads `requiredRight`. It is the first field of applicationData, so that the rest need not be parsed. */
export function readRequiredRight(applicationData: string): RequiredRight | undefined {
  const match = /^\{"requiredRight":(\["(?:send|enqueue)","(?:[^"\\]|\\.){1,2000}"\])/.exec(
    applicationData,
  )
  if (match === null) return undefined
  try {
    return JSON.parse(match[1]!) as RequiredRight
  } catch {
    return undefined
  }
}
