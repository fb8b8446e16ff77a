/** The release of Settee that a client states in the extraData of its registration. */
import { release } from '@settee/kit/internal'

export const releaseLine: string = `settee-release=${release}\n`

/**
 * Returns the latest release that the client can be of; empty for other clients, such as Seata's.
 * Releases before 0.5.0 state none, and only 0.3.0 asks to carry branches without asking for offers.
 */
export function readClientRelease(extraData: string): string {
  const stated = /^settee-release=(.*)$/m.exec(extraData)?.[1]
  const isOld = extraData.includes('settee-carry=') && !extraData.includes('settee-offers=')
  return stated ?? (isOld ? '0.3.0' : '')
}
