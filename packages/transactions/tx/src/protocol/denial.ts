/** Settee's additions to Seata's protocol for access rules. */
import { SetteeError } from '@settee/kit/internal'
import type { Result } from './result.ts'

export const deniedCode = 'SETTEE_ACCESS_DENIED'
/** Seata has no exception code for it, so the text of the response names it. @format */
const denialPrefix = `TransactionException[${deniedCode}: `

/** The right that the confirm of a branch will need. @format */
export type NeededRight = readonly [action: 'send' | 'enqueue', resource: string]

/** Returns the error of a response by which an access rule has refused the request. */
export function readDenial({ msg }: Result): SetteeError | undefined {
  if (!msg.startsWith(denialPrefix)) return undefined
  return new SetteeError(deniedCode, false, msg.slice(denialPrefix.length, -1), { status: 403 })
}

/** Reads `needs`. It is the first field of applicationData, so that the rest need not be parsed. */
export function readNeededRight(applicationData: string): NeededRight | undefined {
  const match = /^\{"needs":(\["(?:send|enqueue)","(?:[^"\\]|\\.){1,2000}"\])/.exec(applicationData)
  if (match === null) return undefined
  try {
    return JSON.parse(match[1]!) as NeededRight
  } catch {
    return undefined
  }
}
