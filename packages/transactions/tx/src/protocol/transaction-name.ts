/**
 * Seata's begin request has no field for a business key, so the key is appended to the name. Any
 * client can write this form: `purchase [order-42]`.
 */

/** Longest name on the wire, in characters: the width of Seata's column. */
export const maxNameLength = 128

/** The name of a transaction that only holds locks for work outside of transactions. @format */
export const lockHolderName = 'write outside of a global transaction'

/** The key is omitted if the result would exceed {@link maxNameLength}. */
export function joinName(name: string, key: string | undefined): string {
  if (key === undefined || key === '') return name
  const joinedName = `${name} [${key}]`
  return joinedName.length <= maxNameLength ? joinedName : name
}

export function splitName(joinedName: string): { readonly name: string; readonly key: string } {
  const parts = /^(.+) \[([^[\]]+)\]$/.exec(joinedName)
  return parts === null ? { name: joinedName, key: '' } : { name: parts[1]!, key: parts[2]! }
}
