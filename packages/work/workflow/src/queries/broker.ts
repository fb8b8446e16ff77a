/** Passes a query, with the stored history, from the workflow's partition to one of its workers. */
import { isOpen } from '@settee/durable/internal/admin'
import { splitName, type Instances } from '@settee/durable/internal/server'
import { isSetteeError, messageOf, sleep, systemClock } from '@settee/kit/internal'
import {
  callName,
  formatJobName,
  inspectionWaitMs,
  isErased,
} from '@settee/scheduler/internal/module'
import type { Firing, Scheduler } from '@settee/scheduler/internal/module'
import { recordingsOf, type RunSelector } from '../admin/recording.ts'
import { isExternalJob } from '../external/format.ts'
import { QueryAdmission } from './admission.ts'
import { hasBegun, isBehind } from './freshness.ts'
import { checkValueSize, decodeQueryReply, encodeInspection, refuseQuery } from './protocol.ts'
import type { QueryReply, Question } from './protocol.ts'

interface OpenQuery {
  readonly selector: RunSelector
  readonly question: Question
  readonly subject: string
  /** By the system clock, because a worker goes on without a manual clock having to move. */
  readonly arrivedMs: number
  /** In the scheduler's steady time. */
  readonly untilMs: number
}

/** How long a query waits for the effect of the start and the signals that precede it. */
const catchUpMs = 5000
/** A worker that has just started needs a moment to reach every partition. */
const joinMs = 300
const pause = { minMs: 1, maxMs: 50 }
const maxOpen = 1000
/** In characters. Longer histories are replayed one at a time. */
const maxSmallLength = 2 ** 23
/** Any worker, the newest and the oldest: during a deployment, these cover both releases. */
const maxUnfitWorkers = 3

const brokers = new WeakMap<Instances, QueryBroker>()

export function brokerOf(instances: Instances): QueryBroker {
  if (!brokers.has(instances)) brokers.set(instances, new QueryBroker(instances))
  return brokers.get(instances)!
}

class QueryBroker {
  readonly #instances: Instances
  readonly #scheduler: Scheduler
  readonly #open = new QueryAdmission({ maxActive: maxOpen, maxOpen })
  /** A replay holds a whole history in memory, here and in its worker. */
  readonly #replays = new QueryAdmission({ maxActive: 8, maxOpen })
  readonly #largeReplays = new QueryAdmission({ maxActive: 1, maxOpen })
  #askedCount = 0

  constructor(instances: Instances) {
    this.#instances = instances
    this.#scheduler = instances.monitor.scheduler
  }

  /** @param selector has the workflow's name without a version. */
  async query(selector: RunSelector, question: Question): Promise<QueryReply> {
    const { workflow, id } = selector
    const subject = `workflow "${workflow}" with id "${id}"`
    checkValueSize(question)
    if (isExternalJob(formatJobName('workflow', workflow)))
      throw refuseQuery('unknownQuery', 'a Dapr workflow has no queries')
    const untilMs = this.#scheduler.steadyMs + inspectionWaitMs
    const query = { selector, question, subject, arrivedMs: systemClock.monotonic(), untilMs }
    return this.#open.run(workflow, async () => {
      await this.#catchUp(query)
      for (let pauseMs = pause.minMs; ; pauseMs = await backOff(pauseMs)) {
        const reply = await this.#replays.run(workflow, () => this.#replay(query))
        if (reply !== undefined) return reply
      }
    })
  }

  /** A workflow that is not in memory has seen all its signals. */
  async #catchUp(query: OpenQuery): Promise<void> {
    const { state, writer } = this.#scheduler
    const name = callName(formatJobName('workflow', query.selector.workflow), query.selector.id)
    // Later signals do not count, so a busy workflow cannot keep the query waiting.
    const signalCounts = new Map<number, number>()
    for (let pauseMs = pause.minMs; mayWait(query, catchUpMs); pauseMs = await backOff(pauseMs)) {
      const firing = state.durables.get(name)
      if (firing === undefined) return
      const { id, history } = firing
      if (!signalCounts.has(id)) signalCounts.set(id, history!.signals.length)
      if (!(await isBehind(this.#instances, firing, signalCounts.get(id)!))) return
      if (this.#lacksWorker(query, firing)) return
      writer.expedite()
    }
  }

  /** Returns undefined if the query is to be tried again. */
  async #replay(query: OpenQuery): Promise<QueryReply | undefined> {
    const { subject, question, selector } = query
    this.#requireTime(query)
    const firing = await this.#find(query)
    if (this.#lacksWorker(query, firing)) {
      const { version } = splitName(firing.job)
      const message = `${subject} has version ${version}, which no worker orchestrates`
      throw refuseQuery('noWorker', message)
    }
    if (!hasBegun(firing)) {
      if (!isOpen(firing)) throw refuseQuery('notKept', `${subject} ended before it began to run`)
      if (mayWait(query, catchUpMs) && (await isBehind(this.#instances, firing, 0)))
        return undefined
      throw refuseQuery('notStarted', `${subject} has not begun to run yet`)
    }
    const history = await this.#scheduler.durables.readHistory(firing)
    const identity = { id: selector.id, generation: firing.history!.generation! }
    const texts = encodeInspection(question, { ...identity, ...history })
    const ask = () => this.#ask(query, firing, texts)
    const isLarge = texts.reduce((sum, { length }) => sum + length, 0) > maxSmallLength
    return isLarge ? this.#largeReplays.run(selector.workflow, ask) : ask()
  }

  async #find({ selector, subject }: OpenQuery): Promise<Firing> {
    let firing: Firing
    try {
      firing = await recordingsOf(this.#instances).find(selector)
    } catch (error) {
      const isUnknown = isSetteeError(error) && error.code.endsWith('_NOT_FOUND')
      throw isUnknown ? refuseQuery('unknownId', messageOf(error)) : error
    }
    const { isTrimmed, isContinued } = firing.history!
    const lacksLatest = isContinued === true && (selector.generation ?? selector.run) === undefined
    if (isErased(firing)) throw refuseQuery('notKept', `an operator has erased ${subject}`)
    if (isTrimmed === true || lacksLatest)
      throw refuseQuery('notKept', `${subject} has ended, and its whole history is not kept`)
    return firing
  }

  /** Returns undefined if no worker has replied. */
  async #ask(
    query: OpenQuery,
    { job, key: id }: Firing,
    texts: readonly string[],
  ): Promise<QueryReply | undefined> {
    const { inspections } = this.#scheduler.histories
    const request = { job: job.name, id, texts, untilMs: query.untilMs }
    const asked = new Set<string>()
    const unfit: QueryReply[] = []
    while (unfit.length < maxUnfitWorkers) {
      const workers = inspections.listWorkers(job.name).filter((one) => !asked.has(one.id))
      if (workers.length === 0) break
      const worker = workers.at([this.#askedCount++ % workers.length, 0, -1][unfit.length]!)!
      asked.add(worker.id)
      this.#requireTime(query)
      const text = await inspections.ask(worker, request)
      if (text === undefined) continue
      const reply = decodeQueryReply(text)
      if (reply.outcome !== 'unfit') return reply
      unfit.push(reply)
    }
    return unfit.at(-1)
  }

  /** False while a worker may still be connecting. */
  #lacksWorker(query: OpenQuery, { job }: Firing): boolean {
    const { histories, isWarming } = this.#scheduler
    if (mayWait(query, isWarming ? catchUpMs : joinMs)) return false
    return histories.inspections.listWorkers(job.name).length === 0
  }

  #requireTime({ untilMs, subject }: OpenQuery): void {
    const { isRunning, writer, steadyMs } = this.#scheduler
    // The client then asks the next leader.
    if (!isRunning) throw writer.refusal!
    if (steadyMs < untilMs) return
    const message = `no worker has answered the query of ${subject} within ${inspectionWaitMs / 1000} s`
    throw refuseQuery('timeout', message)
  }
}

function mayWait({ arrivedMs }: OpenQuery, limitMs: number): boolean {
  return systemClock.monotonic() - arrivedMs < limitMs
}

/** Returns the length of the next pause. */
async function backOff(pauseMs: number): Promise<number> {
  await sleep(pauseMs, systemClock)
  return Math.min(2 * pauseMs, pause.maxMs)
}
