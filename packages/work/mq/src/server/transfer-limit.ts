/** The limit on the positions of transfers between sites, which families of topics share. */
import { Tally } from '../core/tally.ts'
import { familyOf } from './leftovers/name-families.ts'
import type { SharedLimit } from './shares.ts'
import type { Store } from './store.ts'
import { mqMessages } from '../message-catalog.ts'

export function transferLimitOf({ state, limits }: Store): SharedLimit {
  return {
    limit: 2 * limits.maxSubscriptions,
    total: state.positions.size,
    unit: 'transfers between sites',
    setting: '--mq.max-topics',
    describeOwner: (family) => `the family "${family}"`,
    describeRemedy: () => mqMessages.format('mq.stopTransfers'),
  }
}

export function countTransfers({ state }: Store): Tally {
  const counts = new Tally()
  for (const { topic } of state.positions.values()) counts.add(familyOf(topic), 1)
  return counts
}
