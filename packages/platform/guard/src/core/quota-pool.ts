/** The control plane's side of a cluster-wide rate limit; see quotas.ts. */
import { leaseMs, type Demand, type Quota } from './quotas.ts'

/**
 * A new pool grants no quotas for this long, so that instances can first report the leases that
 * they received before the control plane restarted.
 */
const gracePeriodMs = 1500

/** Grants the quotas of one rule. Runs in the control plane. */
export class QuotaPool {
  readonly #leaseholders = new Map<string, { wanted: number; held: number; untilMs: number }>()
  #graceEndsMs = 0

  grant(instance: string, demand: Demand, nowMs: number): Quota | undefined {
    const leaseholders = this.#leaseholders
    for (const [id, { untilMs }] of leaseholders) if (untilMs <= nowMs) leaseholders.delete(id)
    if (leaseholders.size === 0) this.#graceEndsMs = nowMs + gracePeriodMs
    const { count, isTotal, wanted, held } = demand
    const requester = { wanted, held, untilMs: nowMs + leaseMs }
    leaseholders.set(instance, requester)
    if (nowMs < this.#graceEndsMs) return undefined
    const byDemand = [...leaseholders.values()].toSorted((one, other) => one.wanted - other.wanted)
    const totalRate = Math.floor(isTotal ? count : count * byDemand.length)
    const availableRate = byDemand.reduce(
      (remaining, one) => remaining - one.held,
      totalRate + held,
    )
    const fairShare = divideFairly(
      totalRate,
      byDemand.map((one) => one.wanted),
    )[byDemand.indexOf(requester)]!
    const rate = Math.max(0, Math.min(fairShare, availableRate))
    requester.held = Math.max(held, rate)
    return { rate, count, instanceCount: byDemand.length }
  }
}

/**
 * Divides `totalRate` into whole numbers by max-min fairness. Any rate that is left over is spread
 * evenly, to cover future demand.
 */
function divideFairly(totalRate: number, ascendingDemands: readonly number[]): readonly number[] {
  let remaining = totalRate
  const allocate = (maxShare: number, index: number): number => {
    const share = Math.min(maxShare, Math.floor(remaining / (ascendingDemands.length - index)))
    remaining -= share
    return share
  }
  return ascendingDemands.map(allocate).map((share, index) => share + allocate(Infinity, index))
}
