/** Chooses a share of users or instances, the same in every process. */
import { hashText } from './span-ids.ts'

/**
 * Whether `subject` is among `percent` (0 to 100) of all. Who is in a share is in every larger one of
 * the same `salt`.
 */
export function isInShare(salt: string, subject: string, percent: number): boolean {
  // Twice, because the last characters of a text hardly reach the first digits of its hash.
  const hash = hashText(hashText(`${subject}\n${salt}`))
  return (Number.parseInt(hash.slice(0, 8), 16) / 2 ** 32) * 100 < percent
}
