/** Reads and writes rows of `settee_archive`, with one statement for any number of archives. */
import { padToPowerOfTwo } from '../../tables/database.ts'
import type { Query } from './database.ts'

export type ArchiveKey = readonly [cluster: string, archive: string]

export const isArchive = 'cluster = ? AND archive = ?'

/** Returns the text of each head; undefined if its row is missing, or `lock` has skipped it. */
export async function selectHeads(
  query: Query,
  keys: readonly ArchiveKey[],
  lock = '',
): Promise<(string | undefined)[]> {
  const padded = padToPowerOfTwo(keys)
  const rows = await query(
    `SELECT cluster, archive, head FROM settee_archive WHERE ${isAnyOf(padded)} ${lock}`,
    padded.flat(),
  )
  return keys.map(([cluster, archive]) => {
    const row = rows.find((one) => one['cluster'] === cluster && one['archive'] === archive)
    return row && String(row['head'])
  })
}

/** The caller has locked the rows. */
export async function updateHeads(
  query: Query,
  heads: readonly { readonly key: ArchiveKey; readonly text: string }[],
): Promise<void> {
  if (heads.length === 0) return
  const padded = padToPowerOfTwo(heads)
  const cases = `WHEN ${isArchive} THEN ? `.repeat(padded.length)
  await query(`UPDATE settee_archive SET head = CASE ${cases}END WHERE ${isAnyOf(padded)}`, [
    ...padded.flatMap(({ key, text }) => [...key, text]),
    ...padded.flatMap(({ key }) => key),
  ])
}

function isAnyOf(archives: readonly unknown[]): string {
  return archives.map(() => isArchive).join(' OR ')
}
