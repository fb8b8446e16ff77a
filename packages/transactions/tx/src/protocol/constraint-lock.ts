/**
 * Settee's addition to lock keys: locks on the values of unique and foreign keys. @format
 *
 *     #hold,OWNER,NAME:key,key     any number of transactions can hold it, and none waits for that
 *     #await,OWNER,NAME:key,key    waits while another transaction holds it, and acquires nothing
 *     #exclusive,,NAME:key,key     works like the lock of a row
 *
 * No table is mistaken for such a group, because AT mode escapes the commas in a table's name.
 *
 * A client sends these groups only if the response to its registration offers them. OWNER is the id of
 * the sender's transaction, so a held lock is a row that only its holder can name. Resources leave it
 * empty, and the link fills it in.
 */

export type LockUse = 'hold' | 'await' | 'exclusive'

/** A line in the extraData of RegisterRM. */
export const asksForConstraintLocks = 'settee-constraint-locks=1\n'
/** Follows the version in the response, for a client that has asked. */
export const constraintLockOffer = '; constraint-locks'

/** The text that takes the place of the table. `name` must contain neither `:` nor `;`. */
export function formatConstraintTable(use: LockUse, name: string): string {
  return `#${use},,${name}`
}

const prefixPattern = /^#(hold|await|exclusive),\d*,/

/** Returns undefined for the name of an ordinary table. */
export function parseConstraintTable(table: string): { use: LockUse; name: string } | undefined {
  const match = table.startsWith('#') ? prefixPattern.exec(table) : null
  if (match === null) return undefined
  return { use: match[1] as LockUse, name: table.slice(match[0].length) }
}

/** The table of a lock as messages and views show it. */
export function describeLockTable(table: string): string {
  const lock = parseConstraintTable(table)
  if (lock === undefined) return table
  return lock.use === 'hold' ? lock.name : `${lock.name} [${lock.use}]`
}

/** A quick test that spares most lock keys any further work. */
export function mayHaveConstraintLocks(lockKeys: string): boolean {
  return lockKeys.includes('#')
}

/** @param use the kind of lock to remove. Default: all kinds. */
export function removeConstraintLocks(lockKeys: string, use?: LockUse): string {
  const keptGroups = lockKeys.split(';').filter((group) => {
    const lock = parseConstraintTable(group)
    return lock === undefined || (use !== undefined && lock.use !== use)
  })
  return keptGroups.join(';')
}

/** Returns a request in the form for a coordinator that has reported `serverVersion`. */
export function adaptConstraintLocks<
  Request extends { readonly type: number; readonly xid?: string; readonly lockKey?: string },
>(request: Request, serverVersion: string): Request {
  const { xid = '', lockKey } = request
  if (lockKey === undefined || !mayHaveConstraintLocks(lockKey)) return request
  if (!serverVersion.includes(constraintLockOffer))
    return { ...request, lockKey: removeConstraintLocks(lockKey) }
  const owner = /:(\d+)$/.exec(xid)?.[1] ?? ''
  return { ...request, lockKey: lockKey.replace(/((?:^|;)#(?:hold|await)),,/g, `$1,${owner},`) }
}
