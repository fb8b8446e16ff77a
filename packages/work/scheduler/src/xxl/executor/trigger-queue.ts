/**
 * The scheduler API for a worker under an XXL-Job admin. That admin leaves ordering, overlap and
 * timeouts to its executors, so they are implemented here.
 *
 *     trigger ─► queue of its jobId ─► head of the queue, if a slot is free ─► worker ─► callbacks
 */
import type { AppContext } from '@settee/boot/internal'
import { longestTimerMs, RecentIds, type Timer } from '@settee/kit/internal'
import { stopLimitMs } from '../../core/firings.ts'
import { messageCatalog } from '../../message-catalog.ts'
import { checkSmallPayload } from '../../protocol/call.ts'
import type {
  WorkerApi,
  HeldRuns,
  Assignments,
  Profile,
  Report,
  Start,
  Stop,
} from '../../protocol/worker-api.ts'
import { AttemptLogs } from '../../server/attempt-logs.ts'
import {
  codes,
  payloadOf,
  refusal,
  scriptsRefusal,
  writeCallback,
  type Trigger,
} from '../messages.ts'

interface QueuedTrigger {
  readonly trigger: Trigger
  stop?: Stop['why']
  timer?: Timer
}

/**
 * The maximum number of waiting or running triggers plus undelivered callbacks. One job may use a
 * quarter.
 */
const maxOpen = 4000
const rememberedTriggers = 10_000
const noAssignments: Assignments = { isUnknown: false, starts: [], stops: [] }

export class TriggerQueue implements WorkerApi {
  /** Callbacks for the admin, oldest first. The sender removes them after delivery. */
  readonly callbacks: object[] = []
  isOpen = false
  readonly #ctx: Pick<AppContext, 'clock' | 'log'>
  readonly #onChange: () => void
  /** The queues by jobId. None is empty. */
  readonly #queues = new Map<number, QueuedTrigger[]>()
  /** The open triggers and the running triggers, both by logId. */
  readonly #openLogIds = new Set<number>()
  readonly #running = new Map<number, QueuedTrigger>()
  readonly #seenTriggers = new RecentIds(rememberedTriggers)
  readonly #attemptLogs = new AttemptLogs()
  /** How many more runs each handler may have. */
  #freeSlots = new Map<string, number>()
  #concurrency = 0
  #poll:
    | { readonly holding: HeldRuns; readonly resolve: (assignments: Assignments) => void }
    | undefined

  /** @param onChange called when there are new callbacks, or when {@link isOpen} changes. */
  constructor(ctx: Pick<AppContext, 'clock' | 'log'>, onChange: () => void) {
    this.#ctx = ctx
    this.#onChange = onChange
  }

  async join({ handlers, concurrency }: Profile): Promise<readonly string[]> {
    this.#freeSlots = new Map(handlers.map((offer) => [offer.name, offer.concurrency]))
    this.#concurrency = concurrency
    const jobs = handlers
      .filter(({ options, payload }) => options !== '{}' || payload !== '')
      .map(({ name }) => name)
    if (jobs.length > 0) {
      this.#ctx.log.warn(
        'the XXL-Job admin decides when and how jobs run; the schedules and options in the code are ignored',
        { jobs },
      )
    }
    return []
  }

  poll(heldRuns: HeldRuns): Promise<Assignments> {
    this.#poll?.resolve(noAssignments)
    if (this.isOpen === heldRuns.isDraining) this.#onChange()
    this.isOpen = !heldRuns.isDraining
    if (!this.isOpen)
      for (const jobId of this.#queues.keys())
        this.#dropWaiting(jobId, messageCatalog.format('job.applicationStopping'))
    return new Promise((resolve) => {
      this.#poll = { holding: heldRuns, resolve }
      this.#deliver()
    })
  }

  /** Does not wait for the admin, so the next trigger starts even while the admin is down. */
  async report({ notes, outcomes }: Report): Promise<readonly number[]> {
    for (const note of notes)
      this.#attemptLogs.append(this.#running.get(note.token)?.trigger.executorHandler ?? '', note)
    const lateTokens: number[] = []
    for (const { token, kind, text } of outcomes) {
      const entry = this.#running.get(token)
      if (entry === undefined) lateTokens.push(token)
      else this.#end(entry, text, kind === 'succeeded')
    }
    this.#deliver()
    return lateTokens
  }

  /** Throws the reason for a refusal, as do `checkIdle` and `accept`. */
  checkOpen(): void {
    if (!this.isOpen) throw refusal('the application is starting or stopping')
  }

  checkIdle(jobId: number): void {
    this.checkOpen()
    if (this.#queues.has(jobId)) throw refusal('the job is running or has waiting triggers')
  }

  accept(trigger: Trigger): void {
    const {
      jobId,
      logId,
      logDateTime,
      executorHandler: handler,
      executorBlockStrategy: strategy,
    } = trigger
    const name = `${logId}/${logDateTime}`
    // Ignore a duplicate trigger instead of refusing it. Java's HTTP client repeats a POST
    // automatically, and a refusal would make the admin retry the job under a new logId.
    if (this.#seenTriggers.get(name) !== undefined || this.#openLogIds.has(logId)) return
    this.checkOpen()
    if (trigger.glueType !== 'BEAN') throw refusal(scriptsRefusal)
    if (!this.#freeSlots.has(handler))
      throw refusal(`job handler [${escapeTags(handler.slice(0, 255))}] not found`)
    checkSmallPayload(handler, trigger.executorParams)
    if (
      this.#openLogIds.size + this.callbacks.length >= maxOpen ||
      (this.#queues.get(jobId)?.length ?? 0) >= maxOpen / 4
    ) {
      throw refusal(
        `too many triggers are waiting: the limit is ${maxOpen} triggers and callbacks, and ${maxOpen / 4} per job`,
      )
    }
    if (strategy === 'DISCARD_LATER') this.checkIdle(jobId)
    if (strategy === 'COVER_EARLY') this.kill(jobId, 'replaced')
    this.#seenTriggers.set(name, 1)
    this.#openLogIds.add(logId)
    this.#queues.set(jobId, [...(this.#queues.get(jobId) ?? []), { trigger }])
    this.#deliver()
  }

  kill(jobId: number, why: 'cancelled' | 'replaced'): void {
    this.#dropWaiting(jobId, `the trigger was ${why}`)
    for (const entry of this.#queues.get(jobId) ?? []) this.#stop(entry, why)
  }

  logOf({ logId, fromLineNum }: { logId: number; fromLineNum: number }): object {
    const { lines = [], lineCount = 0 } = this.#attemptLogs.pageOf(logId) ?? {}
    const requestedLines = lines.slice(Math.max(fromLineNum - 1 - (lineCount - lines.length), 0))
    const logContent = requestedLines
      .map(({ at, text }) => `${new Date(at).toISOString()} ${escapeTags(text)}\n`)
      .join('')
    return {
      fromLineNum,
      toLineNum: lineCount,
      logContent,
      isEnd: requestedLines.length === 0 && !this.#openLogIds.has(logId),
    }
  }

  /** Call this after the worker has stopped. */
  close(): void {
    this.isOpen = false
    for (const entry of [...this.#queues.values()].flat())
      this.#end(entry, 'the application has stopped')
    this.#poll?.resolve(noAssignments)
  }

  #dropWaiting(jobId: number, why: string): void {
    for (const entry of this.#queues.get(jobId) ?? []) {
      if (!this.#running.has(entry.trigger.logId)) this.#end(entry, `the run did not start: ${why}`)
    }
  }

  #stop(entry: QueuedTrigger, why: Stop['why']): void {
    if (entry.stop !== undefined) return
    entry.stop = why
    entry.timer?.cancel()
    entry.timer = this.#ctx.clock.after(stopLimitMs, () => {
      this.#end(
        entry,
        messageCatalog.format('job.abortIgnored', { seconds: stopLimitMs / 1000, why }),
      )
      this.#deliver()
    })
    this.#deliver()
  }

  #end(entry: QueuedTrigger, text: string, hasSucceeded = false): void {
    const { jobId, logId, executorHandler: handler } = entry.trigger
    const remainingEntries = this.#queues.get(jobId)!.filter((other) => other !== entry)
    entry.timer?.cancel()
    // Move the queue to the end, so that jobs are served round-robin.
    this.#queues.delete(jobId)
    if (remainingEntries.length > 0) this.#queues.set(jobId, remainingEntries)
    this.#openLogIds.delete(logId)
    if (this.#running.delete(logId)) this.#freeSlots.set(handler, this.#freeSlots.get(handler)! + 1)
    const failure = entry.stop === 'timeout' ? codes.timeout : codes.failed
    this.callbacks.push(
      writeCallback(entry.trigger, hasSucceeded ? codes.ok : failure, escapeTags(text)),
    )
    this.#onChange()
  }

  #startIfSlotIsFree(entry: QueuedTrigger): void {
    const { logId, executorHandler: handler, executorTimeout: seconds } = entry.trigger
    const freeSlots = this.#freeSlots.get(handler)!
    if (freeSlots === 0 || this.#running.size >= this.#concurrency || this.#running.has(logId))
      return
    this.#freeSlots.set(handler, freeSlots - 1)
    this.#running.set(logId, entry)
    if (seconds > 0)
      entry.timer = this.#ctx.clock.after(Math.min(1000 * seconds, longestTimerMs), () =>
        this.#stop(entry, 'timeout'),
      )
  }

  #deliver(): void {
    if (this.#poll === undefined) return
    for (const [first] of this.#queues.values()) this.#startIfSlotIsFree(first!)
    const { holding: heldRuns, resolve } = this.#poll
    const [running, ending] = [new Set(heldRuns.running), new Set(heldRuns.ending)]
    const starts: Start[] = []
    const stops: Stop[] = []
    for (const [token, { trigger, stop }] of this.#running) {
      if (ending.has(token)) continue
      if (stop !== undefined) stops.push({ token, why: stop })
      else if (!running.has(token)) starts.push(toStart(trigger))
    }
    if (starts.length + stops.length === 0) return
    this.#poll = undefined
    resolve({ ...noAssignments, starts, stops })
  }
}

/** The admin sends neither the scheduled time nor whether a trigger is a retry. */
function toStart(trigger: Trigger): Start {
  const { jobId, logId, logDateTime: at, executorHandler: handler } = trigger
  // prettier-ignore
  return {
    token: logId, job: handler, jobId, handler, key: `xxl-${logId}-${at}`, scheduledAt: at, startedAt: at,
    shard: trigger.broadcastIndex, shardCount: Math.max(trigger.broadcastTotal, 1), attempt: 1,
    payload: payloadOf(trigger.executorParams), results: [], wantsResult: false, trace: '',
  }
}

/** Escapes HTML tags, because the XXL-Job admin's pages render this text as HTML. */
function escapeTags(text: string): string {
  return text.replaceAll('<', '&lt;')
}
