/**
 * Counts and traces the statements of one engine. A statement that is forwarded to one shard costs
 * two counter increments, unless its caller is traced. Only the digest of a statement is kept,
 * never its values.
 */
import { currentContext, isSetteeError, silentTracer } from '@settee/kit/internal'
import type { Clock, Counter, Histogram, Meter, Span, Tracer } from '@settee/kit/internal'
import { digestOf, type DatabaseSystem } from '@settee/sql/internal/text'
import { createLruCache } from '@settee/kit/internal/lru-cache'
import type { NotableStatement, Route, StatementCounts } from '../api.ts'
import { metrics } from '../metrics.ts'
import type { DialectName } from './ports.ts'

/** Beyond this number, the least recently seen digest is evicted. */
const maxNotable = 50
/** The maximum length of a digest or a reason, in characters. */
const maxTextLength = 500
const maxSpanNameLength = 200

export interface StatisticsOptions {
  readonly dialect: DialectName
  readonly rulesName: string
  readonly shardNames: readonly string[]
  readonly clock: Clock
  readonly meter: Meter
  readonly tracer: Tracer
}

/** A counter that is readable for reports, and is also recorded as a metric. */
class Total {
  value = 0
  readonly #counter: Counter

  constructor(counter: Counter) {
    this.#counter = counter
  }

  add(): void {
    this.value++
    this.#counter.add()
  }
}

export class Statistics {
  readonly options: StatisticsOptions
  readonly system: DatabaseSystem
  readonly globalCommits: Total
  readonly byShard: readonly Total[]
  readonly #byRoute: Readonly<Record<Route, Total>>
  readonly #seconds: Readonly<Record<'scatter' | 'cross', Histogram>>
  readonly #notableStatements = createLruCache<string, NotableStatement>(maxNotable)

  constructor(options: StatisticsOptions) {
    const { meter, rulesName: rules, shardNames, dialect } = options
    const byRoute = (route: Route): Total =>
      new Total(metrics.bind(meter, 'settee_dbproxy_statements_total', { rules, route }))
    const byShard = (shard: string): Total =>
      new Total(metrics.bind(meter, 'settee_dbproxy_shard_statements_total', { rules, shard }))
    const seconds = (route: Route): Histogram =>
      metrics.bind(meter, 'settee_dbproxy_statement_seconds', { rules, route })
    this.options = options
    this.system = dialect === 'mysql' ? 'mysql' : 'postgresql'
    this.#byRoute = {
      one: byRoute('one'),
      scatter: byRoute('scatter'),
      cross: byRoute('cross'),
      refused: byRoute('refused'),
    }
    this.#seconds = { scatter: seconds('scatter'), cross: seconds('cross') }
    this.byShard = shardNames.map(byShard)
    this.globalCommits = new Total(
      metrics.bind(meter, 'settee_dbproxy_global_commits_total', { rules }),
    )
  }

  get counts(): StatementCounts {
    const { one, scatter, cross, refused } = this.#byRoute
    const globalCommits = this.globalCommits.value
    return {
      one: one.value,
      scatter: scatter.value,
      cross: cross.value,
      refused: refused.value,
      globalCommits,
    }
  }

  /** The digests of the most recent statements that were refused or used several shards. */
  get notable(): NotableStatement[] {
    return [...this.#notableStatements.values()].toReversed()
  }

  /** The span of a caller in this process, if it is being recorded. */
  callerSpan(): Span | undefined {
    if (this.options.tracer === silentTracer) return undefined
    const { span } = currentContext()
    return span?.isSampled === true ? span : undefined
  }

  /** Counts a statement that was forwarded to one shard. This is the hot path. */
  countForwarded(shard: number): void {
    this.#byRoute.one.add()
    this.byShard[shard]!.add()
  }

  count(statement: ObservedStatement, route: Route, reason: string): void {
    this.#byRoute[route].add()
    for (const shard of statement.shards) this.byShard[shard]!.add()
    if (route === 'one') return
    const { clock } = this.options
    const durationMs = clock.monotonic() - statement.startMs
    if (route !== 'refused') this.#seconds[route].record(durationMs / 1000, statement.span)
    const text = statement.digest.slice(0, maxTextLength)
    const key = `${route} ${text}`
    const { count = 0, sumMs = 0 } = this.#notableStatements.get(key) ?? {}
    this.#notableStatements.set(key, {
      text,
      route,
      reason: reason.slice(0, maxTextLength),
      count: count + 1,
      sumMs: sumMs + durationMs,
      lastAt: clock.now(),
    })
  }
}

/**
 * Observes one statement from its start to its last row. In an application, the statement's span is
 * a child of the caller's span. Clients of a proxy send no trace context, so in a proxy, a
 * statement starts a new trace when it uses a second shard or is refused.
 */
export class ObservedStatement {
  readonly startMs: number
  readonly shards: number[] = []
  span: Span | undefined
  readonly #statistics: Statistics
  readonly #text: string
  readonly #isInProcess: boolean
  #digest: string | undefined
  #isWrite = false

  constructor(statistics: Statistics, text: string, isInProcess: boolean) {
    this.#statistics = statistics
    this.#text = text
    this.#isInProcess = isInProcess
    this.startMs = statistics.options.clock.monotonic()
    const parentSpan = isInProcess ? statistics.callerSpan() : undefined
    if (parentSpan !== undefined) this.#openSpan(parentSpan)
  }

  get digest(): string {
    return (this.#digest ??= digestOf(this.#text, this.#statistics.system))
  }

  recordShard(shard: number, isWrite: boolean): void {
    this.#isWrite ||= isWrite
    if (this.shards.includes(shard)) return
    if (this.shards.push(shard) === 2 && !this.#isInProcess) this.#openSpan(undefined)
  }

  end(error: unknown): void {
    const reason = findRefusalReason(error)
    const route = reason === undefined ? this.#route() : 'refused'
    if (route === 'refused' && !this.#isInProcess && !this.span) this.#openSpan(undefined)
    if (route !== undefined) this.#statistics.count(this, route, reason ?? '')
    const { span } = this
    if (span === undefined) return
    const { rulesName, shardNames } = this.#statistics.options
    span.set('db.system.name', this.#statistics.system)
    span.set('db.namespace', rulesName)
    if (route !== undefined) span.set('sharding.route', route)
    if (this.shards.length > 0)
      span.set('sharding.shards', this.shards.map((one) => shardNames[one]).join())
    span.end(error)
  }

  /** Undefined for a statement that accesses no rows, such as BEGIN. */
  #route(): Route | undefined {
    if (this.shards.length < 2) return this.shards.length === 1 ? 'one' : undefined
    return this.#isWrite ? 'cross' : 'scatter'
  }

  #openSpan(parentSpan: Span | undefined): void {
    const { tracer } = this.#statistics.options
    if (tracer === silentTracer) return
    this.span = tracer.open(
      parentSpan === undefined ? 'server' : 'client',
      this.digest.slice(0, maxSpanNameLength),
      parentSpan,
    )
  }
}

/**
 * Returns the reason why Settee refused a statement, or undefined for any other error. Parser
 * messages are removed, because they may quote values.
 */
function findRefusalReason(error: unknown): string | undefined {
  if (!isSetteeError(error)) return undefined
  if (error.code.startsWith('SETTEE_SQL_')) return error.code
  if (!/^SETTEE_DBPROXY_(?:REFUSED|TOO_LARGE)$/.test(error.code)) return undefined
  return error.message.replace(/^at character \d+: /, '').replace(/(not understood) \(.*\)/s, '$1')
}
