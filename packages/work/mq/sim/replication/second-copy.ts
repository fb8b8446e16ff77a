/** Decides where a bit may flip without damaging the only copy of a record. */
import { inspectFile, overlaps } from '@settee/journal/internal/damage'

export interface Flip {
  /** The name of a segment or snapshot, without its directory. */
  readonly name: string
  /** The content of the file before the flip. */
  readonly bytes: Uint8Array
  readonly at: number
  /** The offsets of earlier flips in the file, at which replicas may differ. */
  readonly flippedOffsets: readonly number[]
}

/**
 * Whether one of `otherFiles` has the whole record, header or snapshot that the flip would damage.
 * One equal byte does not show that: a member may lack a write that is not confirmed yet, and then
 * has zeros or another write in its place.
 */
export async function hasSecondCopy(
  { name, bytes, at, flippedOffsets }: Flip,
  otherFiles: readonly Uint8Array[],
): Promise<boolean> {
  const damagedBytes = Uint8Array.from(bytes)
  damagedBytes[at]! ^= 1
  const { ranges } = await inspectFile(name, damagedBytes)
  const flippedByte = { start: at, end: at + 1 }
  // No checksum covers padding or a torn write.
  const { start, end } = ranges.find((range) => overlaps(range, flippedByte)) ?? flippedByte
  const hasRange = (other: Uint8Array): boolean =>
    bytes
      .subarray(start, end)
      .every((byte, i) => byte === other[start + i] || flippedOffsets.includes(start + i))
  return otherFiles.some(hasRange)
}
