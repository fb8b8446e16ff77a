/** The scheduler's side of protocol/inspections.ts. */
import { randomUUID } from 'node:crypto'
import type { Member } from '../core/roster.ts'
import type { InspectionPage } from '../protocol/inspections.ts'
import { createRefusal } from '../protocol/refusals.ts'
import type { Ticket } from '../protocol/worker-api.ts'
import { takePage } from '../histories/server/pages.ts'
import { anyHandler } from '../protocol/worker-api.ts'
import type { SchedulerCore } from './scheduler-core.ts'

type Dependencies = Pick<SchedulerCore, 'state' | 'roster' | 'steadyMs'>

export interface InspectionRequest extends Omit<Ticket, 'key'> {
  readonly texts: readonly string[]
  /** In steady ms. */
  readonly untilMs: number
}

interface Inspection extends InspectionRequest {
  readonly member: Member
  readonly resolve: (answer: string | undefined) => void
  /** Until the worker's first read, this is earlier than `untilMs`. */
  expiresMs: number
}

/** After this time without a read, the ticket was lost or the worker is blocked. */
const pickUpMs = 2000

export class Inspections {
  /** Serves `inspect`. The module that understands the histories replaces it. */
  serve = (job: string, _id: string, _text: string): Promise<string> =>
    Promise.reject(createRefusal('noModule', `no module of this server inspects "${job}"`))
  /** Called when a worker has a new ticket. */
  onTicket: (worker: string) => void = () => {}
  readonly #scheduler: Dependencies
  /** By the key of the ticket. */
  readonly #open = new Map<string, Inspection>()

  constructor(scheduler: Dependencies) {
    this.#scheduler = scheduler
  }

  /** The workers that may run the job, the newest process first. XXL-Job executors cannot answer. */
  listWorkers(name: string): Member[] {
    const { state, roster } = this.#scheduler
    const job = state.jobs.get(name)
    return (job === undefined || job.version === 0 ? [] : roster.workersOf(job))
      .filter(({ offers }) => !offers.has(anyHandler))
      .sort((one, other) => other.startedMs - one.startedMs)
  }

  /** Resolves with undefined if the worker does not take the ticket, leaves, or answers too late. */
  async ask(member: Member, request: InspectionRequest): Promise<string | undefined> {
    const ticket = { job: request.job, id: request.id, key: randomUUID() }
    const { promise, resolve } = Promise.withResolvers<string | undefined>()
    const expiresMs = Math.min(this.#scheduler.steadyMs + pickUpMs, request.untilMs)
    this.#open.set(ticket.key, { ...request, member, resolve, expiresMs })
    member.tickets = (member.tickets ?? new Set<Ticket>()).add(ticket)
    this.onTicket(member.id)
    const answer = await promise
    this.#open.delete(ticket.key)
    member.tickets?.delete(ticket)
    return answer
  }

  read(worker: string, key: string, from: number): InspectionPage | undefined {
    const inspection = this.#find(worker, key)
    if (inspection === undefined) return undefined
    inspection.expiresMs = inspection.untilMs
    return { texts: takePage(inspection.texts, from), textCount: inspection.texts.length }
  }

  answer(worker: string, key: string, text: string): void {
    this.#find(worker, key)?.resolve(text)
  }

  sweep(nowMs: number): void {
    for (const { member, expiresMs, resolve } of this.#open.values())
      if (expiresMs <= nowMs || !member.isConnected || member.leftMs < 0) resolve(undefined)
  }

  #find(worker: string, key: string): Inspection | undefined {
    const inspection = this.#open.get(key)
    return inspection?.member.id === worker ? inspection : undefined
  }
}
