/** Generates the plan of a seed. It depends on nothing but the seed. */
import { createSeededRandom, type Random } from '@settee/kit'
import { everything, type Filter } from './filters.ts'
import type { Compression, Properties } from './messages.ts'

export interface Content {
  readonly sizeBytes?: number
  readonly flag?: number
  readonly compression?: Compression
  readonly properties?: Properties
}

export interface GroupPlan {
  readonly kind: 'concurrent' | 'orderly' | 'pull' | 'broadcast'
  readonly from: 'FIRST' | 'LAST'
  readonly filter: Filter
  readonly maxRetries: number
}

export type Delay = (typeof delays)[number]
export type Outcome = (typeof outcomes)[number]
/** A client sends a copy to the retry topic if its request to send back has failed. */
export type Failure = (typeof failures)[number]
export type Handling = Failure | 'finish' | 'keep'

type Generators = ReturnType<typeof createGenerators>
export type StepKind = keyof Generators
/** The numbers in `queue`, `group` and the like are taken modulo what exists when the step runs. */
export type StepOf<Kind extends StepKind> = ReturnType<Generators[Kind]>
export type Step = { [Kind in StepKind]: readonly [Kind, StepOf<Kind>] }[StepKind]

export interface Plan {
  readonly namespace: string
  readonly queueCounts: readonly number[]
  readonly groups: readonly GroupPlan[]
  readonly steps: readonly Step[]
}

const stepsPerPhase = 30
const delays = ['DELAY', 'TIMER_DELAY_SEC', 'TIMER_DELAY_MS', 'TIMER_DELIVER_MS'] as const
const outcomes = ['commit', 'commit', 'rollback', 'unknown', 'unknown'] as const
const failures = ['retry', 'retry', 'retry at level 1', 'reject', 'send a copy'] as const
const handlings = [...failures, 'finish', 'finish', 'finish', 'finish', 'keep', 'keep'] as const

/** "Aa" and "BB" have the same hash in Java. */
const tags = ['paid', 'paid', 'sent', 'Aa', 'BB', '已付']
const oddTags = ['order|paid', 'a||b', 'paid ', ' ', '*', '', 'two\nlines', 't'.repeat(300), '💶']
const keys = ['order-1', 'a b', 'a  b ', ' ', 'a a', '键', 'k'.repeat(600), 'tab\tkey']
const propertyNames = [
  'error',
  'a b',
  '名',
  'x.y',
  'constructor',
  '__proto__',
  'n'.repeat(300),
  'traceparent',
  'tracestate',
  'baggage',
  'TX_XID',
  'contentType',
  'line\nbreak',
]
const propertyValues = [
  'plain',
  'timeout\n\tat Shop.pay',
  ' padded ',
  '{"a":"\\"}',
  '值💶',
  '\u0000\u007F',
  'a\u0001b',
  'v'.repeat(3000),
  '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
]
const tagFilters = [
  'paid',
  'paid || sent',
  ' Aa||已付 ||',
  'order|paid || paid',
  `💶 || sent || ${'t'.repeat(300)}`,
]
const sqlFilters = [
  'amount > 40',
  'amount IS NULL OR amount BETWEEN 20 AND 70',
  "TAGS IN ('paid', 'paid ', 'order|paid', 'BB')",
  "NOT (amount < 30) AND TAGS <> 'sent'",
  "error IS NOT NULL OR KEYS = 'a b' OR amount <= 50.5",
]

const weights: Readonly<Record<StepKind, number>> = {
  send: 12,
  sendWithKey: 2,
  sendOneWay: 2,
  sendAsync: 2,
  sendBatch: 4,
  sendDelayed: 2,
  reuse: 3,
  forward: 1,
  sendHalf: 4,
  answerCheck: 2,
  restartProducer: 1,
  pull: 7,
  consume: 14,
  pullDuringSend: 2,
  commit: 5,
  join: 4,
  leave: 5,
  reconnect: 2,
  overlap: 2,
  contestLocks: 2,
  changeFilter: 1,
  seek: 5,
  resetByScript: 2,
  resetByTime: 2,
  findOffsets: 2,
  readDeadLetters: 2,
  grow: 1,
  probe: 5,
  // These two have fixed places in a plan.
  workSlowly: 0,
  restartServers: 0,
}

class Values {
  readonly #random: Random

  constructor(seed: number) {
    this.#random = createSeededRandom(seed)
  }

  below(bound: number): number {
    return this.#random.below(bound)
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0
  }

  pick<const Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!
  }

  list<Item>(min: number, max: number, create: () => Item): Item[] {
    return Array.from({ length: min + this.below(max - min + 1) }, create)
  }

  content(): Content {
    const properties = {
      ...(!this.oneIn(6) && { TAGS: this.pick(this.oneIn(5) ? oddTags : tags) }),
      ...(this.oneIn(4) && { KEYS: this.pick(keys) }),
      ...(!this.oneIn(3) && {
        amount: this.oneIn(8) ? this.pick(['many', '45.5', '-1']) : `${this.below(100)}`,
      }),
      ...(this.oneIn(3) && { [this.pick(propertyNames)]: this.pick(propertyValues) }),
    }
    return {
      properties,
      ...(this.oneIn(5) && { flag: this.pick([1, -1, 2 ** 31 - 1, -(2 ** 31)]) }),
      ...(this.oneIn(10) && { sizeBytes: this.pick([1, 4095]) }),
      ...(this.oneIn(10) && {
        sizeBytes: this.pick([4096, 5000, 70_000]),
        compression: this.pick(['zlib', 'zlib of 4.x', 'zstd', 'lz4']),
      }),
    }
  }

  filter(): Filter {
    if (this.oneIn(2)) return everything
    if (this.oneIn(2)) return { subString: this.pick(tagFilters), expressionType: 'TAG' }
    return { subString: this.pick(sqlFilters), expressionType: 'SQL92' }
  }
}

function createGenerators(values: Values) {
  const choose = () => values.below(840)
  const inGroup = () => ({ group: values.below(2) })
  const inQueue = () => ({ ...inGroup(), queue: choose() })
  const send = () => ({ queue: choose(), content: values.content() })
  return {
    send,
    sendWithKey: () => ({ ...send(), key: values.pick(['ada', 'bob', 'k'.repeat(300)]) }),
    sendOneWay: send,
    sendAsync: () => ({ content: values.content() }),
    sendBatch: () => ({
      queue: choose(),
      contents: values.list(1, values.oneIn(10) ? values.pick([40, 40, 40, 400]) : 4, () =>
        values.content(),
      ),
    }),
    sendDelayed: () => ({ ...send(), delay: values.pick(delays) }),
    reuse: () => ({
      content: values.content(),
      sends: values.list(2, 4, () => ({
        queue: values.below(2),
        body: values.pick(['on', 'off']),
      })),
    }),
    forward: () => ({ queue: choose(), message: choose() }),
    sendHalf: () => ({ ...send(), outcome: values.pick(outcomes) }),
    answerCheck: () => ({ outcome: values.pick(outcomes) }),
    restartProducer: () => ({}),
    pull: () => ({ ...inGroup(), maxCount: values.pick([1, 3, 32, 100]) }),
    consume: () => ({
      ...inGroup(),
      pattern: values.list<Handling>(1, 4, () => values.pick(handlings)),
    }),
    pullDuringSend: () => ({ ...inGroup(), ...send() }),
    commit: inGroup,
    join: inGroup,
    leave: () => ({ ...inGroup(), member: choose(), isCrash: values.oneIn(2) }),
    reconnect: inGroup,
    overlap: inQueue,
    contestLocks: inGroup,
    changeFilter: () => ({ ...inGroup(), filter: values.filter() }),
    seek: () => ({ ...inQueue(), message: choose() }),
    resetByScript: () => ({ ...inQueue(), message: choose(), waits: values.oneIn(2) }),
    resetByTime: () => ({ ...inQueue(), time: choose(), isRunning: values.oneIn(2) }),
    findOffsets: () => ({ queue: choose(), time: choose() }),
    readDeadLetters: inGroup,
    grow: () => ({ queue: choose(), by: values.pick([1, 1, 4, 30, 255]) }),
    probe: () => ({ probe: values.below(100_000) }),
    workSlowly: () => ({}),
    restartServers: () => ({ readsBacklog: values.oneIn(2) }),
  }
}

export function generatePlan(seed: number): Plan {
  const values = new Values(seed)
  const generators = createGenerators(values)
  const kinds = (Object.keys(weights) as StepKind[]).flatMap((kind) =>
    Array.from({ length: weights[kind] }, () => kind),
  )
  const generate = (kind = values.pick(kinds)) => [kind, generators[kind]()] as Step
  const generatePhase = () => Array.from({ length: stepsPerPhase }, () => generate())
  const before = generatePhase()
  // For 30 s after a restart, Settee waits for consumers with the old filter; see "Changed filters".
  const after = generatePhase().filter(([kind]) => kind !== 'changeFilter')
  if (values.oneIn(3)) before.splice(10 + values.below(20), 0, generate('workSlowly'))
  return {
    namespace: values.pick(['', '', '', 'shop%', 'a|b_']),
    queueCounts: values.list(1, 2, () =>
      values.oneIn(8)
        ? values.pick([256, 1 + values.below(256)])
        : values.pick([1, 2, 3, 4, 8, 16, 33]),
    ),
    groups: values.list(1, 2, () => ({
      kind: values.pick([
        'concurrent',
        'concurrent',
        'concurrent',
        'orderly',
        'pull',
        'pull',
        'broadcast',
      ]),
      from: values.pick(['FIRST', 'LAST']),
      filter: values.filter(),
      maxRetries: values.pick([0, 1, 2, 16]),
    })),
    steps: [...before, generate('restartServers'), ...after],
  }
}
