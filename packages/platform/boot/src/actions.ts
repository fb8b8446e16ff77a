/**
 * Runs the actions of operators, which are the methods of an API that change something.
 *
 *     request id ─► earlier actions on the subject ─► change log ─► precondition ─► handler
 */
import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { messageOf, type AnyMethod } from '@settee/kit/internal'
import { describeAttempt } from './api.ts'
import type { ChangeEffect, ChangeStart } from './changes.ts'
import { bootError } from './errors.ts'
import { bootCatalog } from './message-catalog.ts'
import type { ApiCall, AppContext, Difference, RunningModule } from './module.ts'
import { settlePendingChanges } from './pending-changes.ts'
import { subjectOf, type Subject } from './preconditions.ts'
import { readSubject } from './subjects.ts'

type Fields = Readonly<Record<string, unknown>>

/** One request of an action. */
export interface Action extends Pick<ChangeStart, 'by' | 'why' | 'requestId'> {
  /** The name of the method. */
  readonly name: string
  /** The validated request. */
  readonly request: Fields
  /** The part of the request that the change log stores. */
  readonly recordedFields: Fields
  /** The values that the operator has seen; undefined if the action is unconditional. */
  readonly ifMatch: unknown
}

/** A repeated request gets the response of the first one for this long, in ms. */
const responseTimeMs = 10 * 60_000
const maxResponseCount = 1000

/** Runs the actions of one module. */
export class ActionRunner {
  readonly #ctx: AppContext
  readonly #running: RunningModule
  /** By request id, oldest first. Responses may contain secrets, so they are never stored. */
  readonly #responses = new Map<
    string,
    { readonly digest: string; readonly expiresAt: number; readonly response: Promise<unknown> }
  >()
  /** The end of the newest action on each subject that has a running action. */
  readonly #queues = new Map<string, Promise<unknown>>()

  constructor(ctx: AppContext, running: RunningModule) {
    this.#ctx = ctx
    this.#running = running
  }

  /** A request that was refused may be sent again with the same id. Any other runs only once. */
  run(action: Action): Promise<unknown> {
    const { requestId, name, by, request } = action
    if (requestId === undefined) return this.#runInOrder(action)
    this.#dropOldResponses()
    const digest = hash('sha256', JSON.stringify([name, by, request]))
    const earlier = this.#responses.get(requestId)
    if (earlier?.digest === digest) return earlier.response.then(this.#refuseStream(requestId))
    if (earlier !== undefined) throw reusedId(requestId)
    this.#refuseRecorded(action, requestId)
    const response = this.#runInOrder(action)
    const expiresAt = this.#ctx.clock.monotonic() + responseTimeMs
    this.#responses.set(requestId, { digest, expiresAt, response })
    response.catch(() => this.#responses.delete(requestId))
    return response
  }

  #dropOldResponses(): void {
    const now = this.#ctx.clock.monotonic()
    for (const [requestId, { expiresAt }] of this.#responses) {
      if (expiresAt > now && this.#responses.size < maxResponseCount) return
      this.#responses.delete(requestId)
    }
  }

  /** A stream can be read only once. */
  #refuseStream(requestId: string): (response: unknown) => unknown {
    return (response) => {
      if (response instanceof ReadableStream) throw alreadyDone(requestId)
      return response
    }
  }

  /** Recognises a request whose response is gone, as after a restart or a change of the leader. */
  #refuseRecorded({ name, by, recordedFields }: Action, requestId: string): void {
    const change = this.#ctx.changes.findByRequestId(requestId)
    if (change === undefined || change.outcome === 'refused') return
    const isSame =
      change.module === this.#running.module.name &&
      change.method === name &&
      change.by === by &&
      JSON.stringify(change.request) === JSON.stringify(recordedFields)
    if (!isSame) throw reusedId(requestId)
    if (change.outcome !== 'lost' && change.outcome !== 'underWay') throw alreadyDone(requestId)
    const message = bootCatalog.format('boot.outcomeUnknown', { id: change.id })
    throw bootError('SETTEE_HTTP_UNANSWERED', message)
  }

  /** No other action can change the subject between the check of the precondition and the handler. */
  #runInOrder(action: Action): Promise<unknown> {
    const subject = subjectOf(this.#methodOf(action.name), action.request)
    if (subject === undefined) return this.#record(action)
    const key = JSON.stringify([subject.read, subject.request])
    const record = async (): Promise<unknown> => {
      // The subject's state may soon show the outcome of this action instead of an earlier one's.
      await settlePendingChanges(this.#ctx, this.#running, key)
      return this.#record(action, subject, key)
    }
    const response = (this.#queues.get(key) ?? Promise.resolve()).then(record)
    const release = (): void => {
      if (this.#queues.get(key) === end) this.#queues.delete(key)
    }
    const end = response.then(release, release)
    this.#queues.set(key, end)
    return response
  }

  #record(action: Action, subject?: Subject, subjectKey = ''): Promise<unknown> {
    const { name, by, why, request, recordedFields, requestId } = action
    const { module, instance } = this.#running
    const start = { by, why, module: module.name, method: name, request: recordedFields }
    const message = describeAttempt(start)
    return this.#ctx.changes.record({ ...start, message, requestId }, async () => {
      await this.#checkPrecondition(action, subject)
      let difference: Difference = {}
      const describe = (newDifference: Difference): void => void (difference = newDifference)
      const handler = instance.handlers![name] as (request: Fields, call: ApiCall) => unknown
      const result = await handler(request, { by, why, describe })
      const { before = '', after = '', pending } = difference
      const end: ChangeEffect = {
        message: difference.message ?? this.#methodOf(name).summary,
        before,
        after,
        undo: await this.#addPrecondition(difference.undo),
        ...(pending !== undefined && { pending: { subject: subjectKey, details: pending } }),
      }
      return { result, end }
    })
  }

  async #checkPrecondition({ ifMatch }: Action, subject: Subject | undefined): Promise<void> {
    if (ifMatch === undefined) return
    if (subject === undefined)
      throw bootError('SETTEE_HTTP_BAD_REQUEST', 'this action cannot check "ifMatch"; leave it out')
    const current = await readSubject(this.#running, subject)
    if (isDeepStrictEqual(current, ifMatch)) return
    if (ifMatch === null) throw bootError('SETTEE_HTTP_CHANGED', bootCatalog.format('boot.exists'))
    const code = current === null ? 'boot.gone' : 'boot.changed'
    throw bootError('SETTEE_HTTP_CHANGED', bootCatalog.format(code))
  }

  /** Binds a revert to the state that the action has left, so that it conflicts with later changes. */
  async #addPrecondition(undo: Difference['undo']): Promise<ChangeEffect['undo']> {
    if (undo === undefined) return null
    const subject = subjectOf(this.#methodOf(undo.method), undo.request)
    if (subject === undefined || 'ifMatch' in undo.request) return undo
    try {
      const ifMatch = await readSubject(this.#running, subject)
      return { ...undo, request: { ...undo.request, ifMatch } }
    } catch (error) {
      // The action has taken effect, so it must not be reported as refused.
      this.#ctx.log.warn(`a change cannot be reverted, because: ${messageOf(error)}`)
      return null
    }
  }

  #methodOf(name: string): AnyMethod {
    return this.#running.module.api!.methods[name]!
  }
}

function alreadyDone(requestId: string): Error {
  const message = `the request "${requestId}" was already accepted, and is not repeated; the change log has its outcome`
  return bootError('SETTEE_HTTP_ALREADY_DONE', message)
}

function reusedId(requestId: string): Error {
  return bootError('SETTEE_HTTP_BAD_REQUEST', bootCatalog.format('boot.reusedId', { requestId }))
}
