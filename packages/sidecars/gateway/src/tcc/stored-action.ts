/** What the coordinator stores for the branch of a try. */
import type { ActionName } from './keys.ts'

/** The resource of a branch is this, followed by the name that the other site had at the try. @format */
export const resourcePrefix = 'gateway:'

/** The `actionContext` of a branch. It has no arguments, so its size does not depend on the call. @format */
export interface StoredAction extends ActionName {
  /** 1, or {@link repeatVersion}. */
  readonly version: number
  readonly caller: string
  readonly salt: string
  /** The name of this site at the try, which is part of the provider's key. Release 0.2.0 omits it. */
  readonly from?: string
  /** Identifies the other site under any name. Release 0.2.0 omits it. */
  readonly credential?: string
  /** A hash of the caller's id for the call, which is the same in each attempt. */
  readonly callId?: string
}

/** The version of a branch whose try has repeated that of an earlier branch, which ends the action. */
export const repeatVersion = 2

/** Returns undefined for the data of a branch that no gateway has registered. */
export function parseAction(applicationData: string): StoredAction | undefined {
  try {
    return (JSON.parse(applicationData) as { actionContext?: StoredAction }).actionContext
  } catch {
    return undefined
  }
}
