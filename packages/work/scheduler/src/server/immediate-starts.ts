/**
 * Starts a run in the record that makes its firing due, which saves a flush. The worker and the
 * caller hear nothing before that record is durable.
 */
import type { Command, Content } from '../core/commands.ts'
import type { Forecast, Trigger, TriggerKind } from '../core/forecast.ts'
import type { ShardRun } from '../core/state.ts'
import type { Eviction } from './eviction/eviction.ts'
import type { Claim, SchedulerCore } from './scheduler-core.ts'

interface Dependencies extends Pick<
  SchedulerCore,
  'dispatcher' | 'writer' | 'now' | 'steadyMs' | 'wake'
> {
  readonly mayStartWork: boolean
  readonly forecast: Forecast
  readonly eviction: Pick<Eviction, 'mayStart'>
}

/** A larger text needs a record of its own. */
const maxTextLength = 2 ** 16

export class ImmediateStarts {
  readonly #scheduler: Dependencies
  /** The tokens of claimed runs that are not durable yet. */
  readonly #claimed = new Set<number>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** Like `JournalWriter.submit`. */
  submit<K extends TriggerKind>(kind: K, content: Content<K>, claim?: Claim): Promise<number> {
    const { dispatcher, writer } = this.#scheduler
    const trigger = { kind, content } as Trigger
    const run = this.#findRun(trigger)
    if (run === undefined) return writer.submit(kind, content)
    const claimed = claim && dispatcher.reserve(run, claim.member)
    const start = claimed ?? dispatcher.reserve(run)
    if (start === undefined) return writer.submit(kind, content)
    const { token } = start
    const commands: Command[] = [trigger, { kind: 'start', content: start }]
    if (claimed !== undefined) {
      commands.push(claim!.buildCheckpoint({ run: run.offset, token }))
      this.#claimed.add(token)
    }
    const write = writer.submitWithRun(commands, run)
    write.catch(() => {
      this.#claimed.delete(token)
      dispatcher.withdraw(token)
      this.#scheduler.wake()
    })
    return write
  }

  /** Call this when a run has been leased. Returns whether its worker gets it as a grant. */
  confirm(run: ShardRun): boolean {
    this.#scheduler.dispatcher.confirm(run)
    return this.#claimed.delete(run.token)
  }

  #findRun(trigger: Trigger): ShardRun | undefined {
    const { dispatcher, writer, forecast, eviction } = this.#scheduler
    // The dispatcher is missing until the scheduler has started.
    if (dispatcher === undefined || !forecast.isCertain || !writer.hasRoom) return undefined
    if (!this.#scheduler.mayStartWork || lengthOf(trigger) > maxTextLength) return undefined
    dispatcher.admitReady(this.#scheduler.now, this.#scheduler.steadyMs)
    const run = forecast.findRun(trigger)
    return run && eviction.mayStart(run.firing) ? run : undefined
  }
}

function lengthOf({ kind, content }: Trigger): number {
  if (kind !== 'launch' && kind !== 'post') return 0
  return (content.signal?.text.length ?? 0) + (kind === 'launch' ? content.payload.length : 0)
}
