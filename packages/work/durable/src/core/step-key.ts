/** The keys under which a history records steps and their compensations. */

/** Appended to the key of a step, it gives the key of the step's compensation. @format */
export const undoSuffix = '!undo'

/** Returns the key of the step, given that key or the key of its compensation. */
export function stepKeyOf(key: string): string {
  return key.endsWith(undoSuffix) ? key.slice(0, -undoSuffix.length) : key
}
