/**
 * Who gets a version that is rolled out, and whether it does them harm.
 *
 *     step 10 % ─ healthy ─► step 50 % ─ healthy ─► … ─► released to all
 *         └─ harmful ─► taken back           unproven: it waits
 */
import type { Instance, Traffic } from '@settee/boot'
import { hashText } from '@settee/kit'

/** As the API describes it. */
export interface Plan {
  readonly steps: readonly number[]
  readonly shareOf: 'instances' | 'users'
  readonly atAddresses: string
  readonly withLabels: string
  readonly inZone: string
  readonly holdMs: number
  readonly manual: boolean
  readonly minCalls: number
  readonly maxErrorRise: number
  readonly maxLatencyRise: number
}

export interface Rollout {
  readonly version: number
  readonly plan: Plan
  readonly state: 'running' | 'released' | 'takenBack' | 'aborted'
  readonly reason: string
  readonly step: number
  readonly since: number
  /** Ids of the instances that were given it: the same ones after a restart, or they are missed. */
  readonly members: readonly string[]
  /** Without it: of all shortly before it began, and of the others in the steps so far. */
  readonly before: Traffic
}

export const noTraffic: Traffic = { callCount: 0, errorCount: 0, sumMs: 0 }

/** `sum` and what has come between `from` and `to`. */
export function addTraffic(sum: Traffic, from: Traffic, to: Traffic): Traffic {
  return {
    callCount: sum.callCount + to.callCount - from.callCount,
    errorCount: sum.errorCount + to.errorCount - from.errorCount,
    sumMs: sum.sumMs + to.sumMs - from.sumMs,
  }
}

export function isSelected(plan: Plan, { id, ip, zone, labels }: Instance): boolean {
  const addresses = listOf(plan.atAddresses)
  const pairs = Object.entries(labels).map(([name, value]) => `${name}=${value}`)
  return (
    (addresses.length === 0 || addresses.includes(ip) || addresses.includes(id)) &&
    (plan.inZone === '' || plan.inZone === zone) &&
    listOf(plan.withLabels).every((pair) => pairs.includes(pair))
  )
}

function listOf(text: string): readonly string[] {
  return text.split(',').flatMap((one) => one.trim() || [])
}

type Stage = Pick<Rollout, 'version' | 'plan' | 'step' | 'members'>

function percentOfInstances({ plan, step }: Stage): number {
  return plan.shareOf === 'users' ? 100 : plan.steps[step]!
}

export function isInRollout(rollout: Rollout | undefined, instance: Instance): rollout is Rollout {
  if (rollout?.state !== 'running') return false
  if (percentOfInstances(rollout) === 100) return isSelected(rollout.plan, instance)
  return rollout.members.includes(instance.id)
}

/**
 * The members, filled up to the share of the step. They are counted, not drawn: 10 % of three
 * instances is one, never none or all. One that is missing keeps its place, so that a value that
 * kills does not go from one to the next.
 */
export function chooseMembers(stage: Stage, running: readonly Instance[]): readonly string[] {
  const members = new Set(stage.members)
  const others = running.filter((one) => !members.has(one.id) && isSelected(stage.plan, one))
  const wanted = Math.ceil(((members.size + others.length) * percentOfInstances(stage)) / 100)
  if (wanted <= members.size) return stage.members
  const ranked = others
    .map(({ id }) => ({ id, rank: hashText(`${stage.version}${id}`) }))
    .toSorted((a, b) => (a.rank < b.rank ? -1 : 1))
  return [...members, ...ranked.slice(0, wanted - members.size).map(({ id }) => id)]
}

/** What was seen in a step. */
export interface Evidence {
  readonly heldMs: number
  /** Of the instances that have it, and of the others. */
  readonly tried: Traffic
  readonly others: Traffic
  readonly appliedCount: number
  readonly refusal: string | undefined
  /** The member that has been gone or silent for the longest time. */
  readonly missing: { readonly id: string; readonly forMs: number } | undefined
}

export interface Verdict {
  readonly kind: 'holding' | 'unproven' | 'healthy' | 'harmful'
  readonly reason: string
}

/** Time for a member to come back, in ms: several attempts to connect. */
const maxMissingMs = 15_000
/** A mean latency that rises by less is noise, in ms. */
const leastRiseMs = 5
/** Latency is judged before the end of a step only with so many calls: one pause spoils a mean. */
const callsForEarlyLatency = 500

/** The others share the weather of the hour; where they are too few, the time before has to do. */
export function controlOf({ plan, before }: Rollout, others: Traffic): Traffic {
  return others.callCount >= Math.max(1, plan.minCalls) ? others : before
}

/** The health gate. */
export function judge(rollout: Rollout, evidence: Evidence): Verdict {
  const { plan, step } = rollout
  const { tried, refusal, missing } = evidence
  if (refusal !== undefined) return { kind: 'harmful', reason: refusal }
  if (missing !== undefined && missing.forMs >= maxMissingMs) {
    return { kind: 'harmful', reason: `instance ${missing.id} has vanished with it` }
  }
  // The calls of a share of users are counted among those of all, and show that much less.
  const share = plan.shareOf === 'users' ? plan.steps[step]! / 100 : 1
  const control = controlOf(rollout, evidence.others)
  const isHeld = evidence.heldMs >= plan.holdMs
  const callCount = Math.floor(tried.callCount * share)
  const errors = judgeErrors(tried, control, plan.maxErrorRise * share)
  if (errors?.kind === 'harmful') return errors
  if (callCount >= plan.minCalls && (isHeld || callCount >= callsForEarlyLatency)) {
    const latency = judgeLatency(tried, control, plan.maxLatencyRise * share)
    if (latency !== undefined) return latency
  }
  if (missing !== undefined) return { kind: 'holding', reason: `waits for instance ${missing.id}` }
  if (!isHeld) return { kind: 'holding', reason: 'the step is being watched' }
  if (evidence.appliedCount === 0) return { kind: 'unproven', reason: 'no instance has it' }
  if (callCount < plan.minCalls) {
    return { kind: 'unproven', reason: `only ${callCount} of ${plan.minCalls} calls have tried it` }
  }
  return errors ?? { kind: 'healthy', reason: 'the step is healthy' }
}

function judgeErrors(tried: Traffic, control: Traffic, maxRise: number): Verdict | undefined {
  const [now, usual] = [meanOf(tried, 'errorCount'), meanOf(control, 'errorCount')]
  if ((now - usual) * 100 <= maxRise) return undefined
  // The test of two proportions: three standard deviations and two errors more are no chance.
  // With nothing to compare with, no errors are usual.
  const pooled = meanOf(addTraffic(tried, noTraffic, control), 'errorCount')
  const spread = 1 + tried.callCount / (control.callCount || Infinity)
  const deviation = Math.sqrt(pooled * (1 - pooled) * tried.callCount * spread)
  const isCertain = (now - usual) * tried.callCount > 3 * deviation + 2
  const reason = `errors rose from ${(usual * 100).toFixed(1)} % to ${(now * 100).toFixed(1)} %`
  return { kind: isCertain ? 'harmful' : 'unproven', reason }
}

function judgeLatency(tried: Traffic, control: Traffic, maxRise: number): Verdict | undefined {
  const [now, usual] = [meanOf(tried, 'sumMs'), meanOf(control, 'sumMs')]
  const allowedMs = Math.max(leastRiseMs, (usual * maxRise) / 100)
  if (control.callCount === 0 || now - usual <= allowedMs) return undefined
  const reason = `latency rose from ${usual.toFixed(1)} ms to ${now.toFixed(1)} ms`
  return { kind: 'harmful', reason }
}

function meanOf(traffic: Traffic, field: keyof Traffic): number {
  return traffic[field] / Math.max(1, traffic.callCount)
}
