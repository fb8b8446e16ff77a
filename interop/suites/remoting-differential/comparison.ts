/** Compares what the two servers have shown to one seed, and applies the rules. */
import { inspect, isDeepStrictEqual } from 'node:util'
import { nameOf, type Received } from './messages.ts'
import { pairOf, type Pair } from './pair.ts'
import { rules, type Facts } from './rules.ts'

const messageFields = [
  'topic',
  'queueId',
  'flag',
  'sysFlag',
  'bornAt',
  'bornIp',
  'storeIp',
  'reconsumeTimes',
  'hasValidCrc',
] as const

export class Comparison {
  /** The first difference of each subject that no rule accepts. */
  readonly problems = new Map<string, string>()
  /** How often each rule has accepted a difference. */
  readonly ruleCounts = new Map<string, number>()
  /** When consumers have sent copies of failed messages to their retry topics. */
  readonly copyTimes = new Set<number>()
  messageCount = 0
  stepNumber = 0

  /** Records a difference after which the seed can go on. */
  check(subject: string, values: Pair<unknown>, facts: Facts = {}): void {
    if (this.#isAccepted(subject, values, facts)) return
    const problem = facts.source === undefined ? subject : `${subject} (${facts.source})`
    if (!this.problems.has(problem))
      this.problems.set(problem, `step ${this.stepNumber}: ${describe(problem, values)}`)
  }

  /** Ends the seed at a difference, because the servers' states have diverged. */
  require(subject: string, values: Pair<unknown>, facts: Facts = {}): void {
    if (!this.#isAccepted(subject, values, facts)) throw new Error(describe(subject, values))
  }

  /** Requires the same messages in the same order, checks their fields, and pairs them. */
  matchMessages(
    source: NonNullable<Facts['source']>,
    lists: Pair<readonly Received[]>,
  ): Pair<Received>[] {
    this.require(
      `messages (${source})`,
      pairOf((side) => lists[side].map(nameOf)),
    )
    return lists.rocketMq.map((rocketMq, i) => {
      const message = { rocketMq, settee: lists.settee[i]! }
      const facts = { source, message, isCopy: this.copyTimes.has(rocketMq.bornAt) }
      this.messageCount++
      for (const field of messageFields)
        this.check(
          field,
          pairOf((side) => message[side][field]),
          facts,
        )
      for (const name of Object.keys({ ...rocketMq.properties, ...message.settee.properties }))
        this.check(
          `property ${name}`,
          pairOf((side) => message[side].properties[name]),
          facts,
        )
      return message
    })
  }

  #isAccepted(subject: string, values: Pair<unknown>, facts: Facts): boolean {
    if (isDeepStrictEqual(values.rocketMq, values.settee)) return true
    const difference = { subject, ...values, ...facts }
    const rule = rules.find((one) => one.subjects.includes(subject) && one.accepts(difference))
    if (rule !== undefined)
      this.ruleCounts.set(rule.name, (this.ruleCounts.get(rule.name) ?? 0) + 1)
    return rule !== undefined
  }
}

function describe(subject: string, values: Pair<unknown>): string {
  return `${subject}: ${formatValue(values)}`
}

export function formatValue(value: unknown): string {
  return inspect(value, { depth: 5, compact: true, breakLength: Infinity, maxStringLength: 60 })
}
