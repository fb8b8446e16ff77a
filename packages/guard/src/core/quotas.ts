/**
 * One rate for all instances, without a call that waits for the network. Each second an instance says
 * how many calls came and what it holds, and is lent a part of the rate. What one has to give back is
 * lent to another only when it has said that it did, or its lease has run out.
 */
import type { Rule } from '../rules.ts'

export const leaseMs = 5000
/** A new pool lends nothing until all that hold something from before a restart have been heard. */
const gatheringMs = 1500

/** All in calls a second. */
export interface Demand {
  /** Of the rule. */
  readonly count: number
  /** Whether `count` is for all together, and not for each. */
  readonly isTotal: boolean
  readonly wanted: number
  readonly held: number
}

export interface Quota {
  /** Calls a second. */
  readonly rate: number
  /** What the rule said when this was lent. */
  readonly count: number
  readonly instanceCount: number
}

export type Lease = Quota & { readonly untilMs: number }

/** The calls a second that an instance lets in. */
export function rateOf(rule: Rule<'flow'>, lease: Lease | undefined, nowMs: number): number {
  const { count, clusterConfig } = rule
  if (lease !== undefined && nowMs < lease.untilMs) {
    return count < lease.count ? (lease.rate * count) / lease.count : lease.rate
  }
  if (clusterConfig?.fallbackToLocalWhenFail === false) return Infinity
  return clusterConfig?.thresholdType === 1 ? Math.ceil(count / (lease?.instanceCount ?? 1)) : count
}

/** The lender's side, for one rule. */
export class QuotaPool {
  readonly #borrowers = new Map<string, { wanted: number; held: number; untilMs: number }>()
  #opensMs = 0

  lend(instance: string, demand: Demand, nowMs: number): Quota | undefined {
    const borrowers = this.#borrowers
    for (const [id, { untilMs }] of borrowers) if (untilMs <= nowMs) borrowers.delete(id)
    if (borrowers.size === 0) this.#opensMs = nowMs + gatheringMs
    const { count, isTotal, wanted, held } = demand
    const own = { wanted, held, untilMs: nowMs + leaseMs }
    borrowers.set(instance, own)
    if (nowMs < this.#opensMs) return undefined
    const all = [...borrowers.values()].toSorted((one, other) => one.wanted - other.wanted)
    const total = Math.floor(isTotal ? count : count * all.length)
    const free = all.reduce((left, one) => left - one.held, total + held)
    const fair = divide(
      total,
      all.map((one) => one.wanted),
    )[all.indexOf(own)]!
    const rate = Math.max(0, Math.min(fair, free))
    own.held = Math.max(held, rate)
    return { rate, count, instanceCount: all.length }
  }
}

/** Max-min fairness in whole numbers; what nobody wants is spread evenly, for what may come. */
function divide(total: number, ascending: readonly number[]): readonly number[] {
  let left = total
  const give = (most: number, index: number): number => {
    const part = Math.min(most, Math.floor(left / (ascending.length - index)))
    left -= part
    return part
  }
  return ascending.map(give).map((part, index) => part + give(Infinity, index))
}
