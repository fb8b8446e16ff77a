/**
 * The rule by which a limit is divided among owners, such as applications, groups or topics.
 *
 * Below the limit, every owner may add more. Above it lies a reserve, which is open only to an
 * owner that has less than half of what is still free of it. Whoever has filled the limit is thus
 * refused, and each further owner that grows without end leaves two thirds of the rest to the
 * others. The total stays within the limit plus the reserve, however many owners there are.
 */
import type { Incident } from '@settee/boot/internal'
import { mqError } from '../errors.ts'

/** A limit and its current use. */
export interface Usage {
  readonly limit: number
  /** Default: as large as the limit. */
  readonly reserve?: number
  /** What all owners use together. */
  readonly total: number
}

/** A {@link Usage} with the words for its refusal and its incident. */
export interface SharedLimit extends Usage {
  /** What is counted, in the plural, such as `half messages`. */
  readonly unit: string
  /** The setting that raises the limit, such as `--mq.max-halves`. */
  readonly setting: string
  /** Such as `producer group "orders"`. */
  describeOwner(owner: string): string
  /** How to free what an owner uses, as an imperative clause. */
  describeRemedy(owner: string): string
}

/** The part of a limit from which an incident warns. */
export const warningRatio = 0.8

/**
 * How much an owner may add; 0 means that it is refused.
 * @param owned what this owner uses.
 */
export function capacityOf({ limit, reserve = limit, total }: Usage, owned: number): number {
  return Math.max(0, limit - total, Math.ceil((limit + reserve - total - 2 * owned) / 3))
}

/**
 * @param countOwned is called only at the limit, so it may be slow.
 * @throws SETTEE_MQ_FULL if the owner may add nothing.
 */
export function checkShare(shared: SharedLimit, owner: string, countOwned: () => number): void {
  if (shared.total < shared.limit) return
  const owned = countOwned()
  if (capacityOf(shared, owned) > 0) return
  throw mqError('SETTEE_MQ_FULL', describeRefusal(shared, owner, owned))
}

export function describeRefusal(shared: SharedLimit, owner: string, owned: number): string {
  return (
    `the queue has reached its limit of ${shared.limit} ${shared.unit} (${shared.setting}), and ` +
    `${shared.describeOwner(owner)} has ${owned}; ${shared.describeRemedy(owner)}, or raise the limit`
  )
}

/**
 * The incident of a limit that is nearly or fully used, or none. It names the largest owner, who is
 * refused first.
 * @param countByOwner is called only if there is an incident, so it may be slow.
 */
export function shareIncidents(
  shared: SharedLimit,
  countByOwner: () => Iterable<readonly [owner: string, owned: number]>,
  now: number,
): Omit<Incident, 'module'>[] {
  const { limit, total, unit, setting } = shared
  if (total === 0 || total < limit * warningRatio) return []
  let [owner, owned] = ['', 0]
  for (const each of countByOwner()) if (each[1] > owned) [owner, owned] = each
  const isRefused = capacityOf(shared, owned) === 0
  const kind = isRefused ? 'limitReached' : 'limitNear'
  const remedy = shared.describeRemedy(owner)
  const message =
    `the queue has ${total} ${unit}, and its limit is ${limit}; ${shared.describeOwner(owner)} has ${owned} and ` +
    `${isRefused ? 'cannot add more' : 'will be refused first'}; ${remedy}, or raise ${setting}`
  const values = { setting, unit, limit, total, owner, owned, remedy }
  const id = `mq:${kind}:${unit.replaceAll(' ', '-')}`
  return [{ id, kind, message, values, since: now, page: '/topics' }]
}
