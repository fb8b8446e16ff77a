/**
 * Confirms that another module of the control plane runs in place of the branch's application. They
 * only save the detour: after any failure the application is called, and reports its own error.
 */
import { parseSpan, silentTracer, type Tracer } from '@settee/kit/internal'
import type { BranchOutcome } from '../core/commands.ts'
import type { BranchCall } from '../core/phase-two.ts'
import { readRequiredRight, type RequiredRight } from '../protocol/denial.ts'
import { BranchStatus } from '../protocol/status.ts'

/** A committed branch. Its context comes from a client, and has not been validated. */
export interface LocalBranch {
  readonly xid: string
  /** The right that the coordinator has checked. The confirm must do nothing beyond it. */
  readonly right: RequiredRight
  readonly context: unknown
}

/** Resolves with true when the work is durable, or with false if the application must do it. */
type LocalConfirm = (branch: LocalBranch) => Promise<boolean>

export class LocalConfirms {
  readonly #tracer: Tracer
  readonly #byPrefix = new Map<string, LocalConfirm>()

  constructor(tracer: Tracer = silentTracer) {
    this.#tracer = tracer
  }

  /** @param prefix the start of the resource ids, including its colon, such as `mq:`. */
  add(prefix: string, confirm: LocalConfirm): void {
    this.#byPrefix.set(prefix, confirm)
  }

  /** Ends the branch in this process if it can, and otherwise runs `callApplication`. */
  call(
    call: BranchCall,
    done: (outcome: BranchOutcome) => void,
    callApplication: () => void,
  ): void {
    const { xid, branchId, resourceId } = call
    const confirm =
      call.marks.isTrusted === true && call.direction === 'commit'
        ? this.#byPrefix.get(resourceId.slice(0, resourceId.indexOf(':') + 1))
        : undefined
    if (confirm === undefined) return callApplication()
    const outcome = { xid, branchId, status: BranchStatus.PhaseTwo_Committed, error: '' }
    this.#confirm(confirm, call).then(
      (isDone) => (isDone ? done(outcome) : callApplication()),
      callApplication,
    )
  }

  async #confirm(confirm: LocalConfirm, call: BranchCall): Promise<boolean> {
    const { xid, resourceId, applicationData } = call
    const right = readRequiredRight(applicationData)
    if (right === undefined) return false
    const { actionContext: context, trace } = JSON.parse(applicationData) as Record<string, unknown>
    const parentSpan = typeof trace === 'string' ? parseSpan(trace) : undefined
    const span = parentSpan && this.#tracer.open('consumer', 'tx BranchCommit', parentSpan)
    span?.set('xid', xid)
    span?.set('tx.resource', resourceId)
    try {
      return await confirm({ xid, right, context })
    } finally {
      span?.end()
    }
  }
}
