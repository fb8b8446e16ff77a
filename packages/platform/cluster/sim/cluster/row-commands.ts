/** The commands that refer to a row or release it. All other commands are smaller numbers. */
const referBase = 2 ** 29
const releaseBase = 2 ** 30

export function referTo(row: number): number {
  return referBase + row
}

export function release(row: number): number {
  return releaseBase + row
}

/** Returns the rows that have a reference after this command. */
export function stepRows(rows: ReadonlySet<number>, command: number): ReadonlySet<number> {
  if (command >= releaseBase) return rows.difference(new Set([command - releaseBase]))
  return command >= referBase ? new Set(rows).add(command - referBase) : rows
}
