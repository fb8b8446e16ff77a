/** Fits the trace store into a small file system, such as the tmpfs of a container. */
import { statfsSync } from 'node:fs'

export interface DiskShares {
  readonly databaseBytes: number
  /** For each of the two files of `RecentBodies`. */
  readonly recentBytes: number
}

export const maxRecentBytes: number = 2 ** 26

/** Keeps `maxBytes` unless the store could fill the whole file system. */
export function divideDisk(maxBytes: number, diskBytes: number): DiskShares {
  if (maxBytes + 2 * maxRecentBytes < diskBytes)
    return { databaseBytes: maxBytes, recentBytes: maxRecentBytes }
  return {
    databaseBytes: Math.min(maxBytes, Math.floor(diskBytes / 2)),
    recentBytes: Math.min(maxRecentBytes, Math.floor(diskBytes / 16)),
  }
}

/** Returns the size of the file system of the first path that exists; Infinity if it is unknown. */
export function readDiskBytes(paths: readonly string[]): number {
  for (const path of paths) {
    try {
      const { blocks, bsize } = statfsSync(path)
      return blocks * bsize || Infinity
    } catch {
      // The store reports a folder that it cannot use.
    }
  }
  return Infinity
}
