/**
 * Admits the branches with a large context; see protocol/large-context.ts. It keeps their memory
 * within a budget, and passes them to the journal a few at a time, so that they never fill the queue
 * that all other requests need. Only the leader checks the budget, so a replay does not depend on it.
 */
import { Queue } from '@settee/kit/internal'
import { branchNotStored, type Refusal } from '../core/refusal.ts'
import type { Registration } from '../core/registrar.ts'
import type { CoordinatorState } from '../core/state.ts'
import { applicationOf } from '../core/transaction.ts'
import { explainOversize, maxContextBytes } from '../protocol/large-context.ts'
import { ExceptionCode } from '../protocol/status.ts'

export interface LargeContextPorts {
  readonly state: CoordinatorState
  readonly maxTotalBytes: number
  readonly hasFormat6: () => boolean
  readonly register: (registration: Registration) => void
}

interface Entry {
  readonly registration: Registration
  readonly application: string
  /** 0 for a small branch that waits behind a large one of its transaction. */
  readonly sizeBytes: number
}

/** The part of the budget that one application may use. */
const applicationShare = 3 / 4

export class LargeContexts {
  readonly #ports: LargeContextPorts
  /** The registrations that are waiting or being written. */
  readonly #pending = new Set<Entry>()
  readonly #waiting = new Queue<Entry>()
  readonly #waitingCountByXid = new Map<string, number>()
  #writingBytes = 0
  #isWriting = false

  constructor(ports: LargeContextPorts) {
    this.#ports = ports
  }

  /** The branches of one transaction register in the order of their arrival, whatever their size. */
  register(registration: Registration): void {
    const { request, branchId, reply } = registration
    const counts = this.#waitingCountByXid
    if (request.isLarge !== true && (counts.size === 0 || !counts.has(request.xid)))
      return this.#ports.register(registration)
    const sizeBytes = request.isLarge ? Buffer.byteLength(request.applicationData) : 0
    const entry = { registration, application: applicationOf(request), sizeBytes }
    const refusal = request.isLarge ? this.#findRefusal(entry) : undefined
    if (refusal !== undefined) return reply(refusal, undefined, branchId)
    counts.set(request.xid, (counts.get(request.xid) ?? 0) + 1)
    this.#pending.add(entry)
    this.#waiting.push(entry)
    this.#writeNext()
  }

  #findRefusal({ registration, application, sizeBytes }: Entry): Refusal | undefined {
    const { state, maxTotalBytes, hasFormat6 } = this.#ports
    const branch = { xid: registration.request.xid, branchId: registration.branchId }
    const problem = hasFormat6()
      ? explainOversize(sizeBytes)
      : `a context of more than ${state.limits.maxApplicationDataLength} characters needs ` +
        'format version 6; finish the upgrade of the control plane'
    if (problem !== undefined) return branchNotStored(branch, problem)
    let [totalBytes, ownBytes] = [sizeBytes, sizeBytes]
    for (const uses of [state.largeContexts.values(), this.#pending]) {
      for (const use of uses) {
        totalBytes += use.sizeBytes
        if (use.application === application) ownBytes += use.sizeBytes
      }
    }
    const maxOwnBytes = Math.floor(maxTotalBytes * applicationShare)
    if (totalBytes <= maxTotalBytes && ownBytes <= maxOwnBytes) return undefined
    const use =
      ownBytes > maxOwnBytes
        ? `of "${application}" would take ${ownBytes} bytes, and one application may use ${maxOwnBytes}`
        : `would take ${totalBytes} bytes, and the limit is ${maxTotalBytes}`
    const explanation =
      `the large messages, payloads and contexts in unfinished transactions ${use}; ` +
      'try again when those have finished, or raise --tx.max-context-memory'
    return { ...branchNotStored(branch, explanation), code: ExceptionCode.BranchRegisterFailed }
  }

  /** A loop and no recursion, because a journal that refuses a record replies at once. */
  #writeNext(): void {
    if (this.#isWriting) return
    this.#isWriting = true
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      if (this.#writingBytes + next.sizeBytes > maxContextBytes) break
      this.#write(this.#waiting.shift()!)
    }
    this.#isWriting = false
  }

  #write(entry: Entry): void {
    const { registration, sizeBytes } = entry
    const { xid } = registration.request
    const waitingCount = this.#waitingCountByXid.get(xid)! - 1
    if (waitingCount === 0) this.#waitingCountByXid.delete(xid)
    else this.#waitingCountByXid.set(xid, waitingCount)
    this.#writingBytes += sizeBytes
    const reply: Registration['reply'] = (refusal, error, branchId) => {
      this.#writingBytes -= sizeBytes
      this.#pending.delete(entry)
      registration.reply(refusal, error, branchId)
      this.#writeNext()
    }
    this.#ports.register({ ...registration, reply })
  }
}
