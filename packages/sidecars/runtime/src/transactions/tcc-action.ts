/**
 * Three routes of the application as a TCC action.
 *
 *     invocation with an xid ─► register the branch, with the request ─► try ─► 2xx: allow the commit
 *     decision ─► any runtime of the application ─► confirm or cancel, with the stored request
 */
import { currentContext, headerText, isSetteeError, messageOf } from '@settee/kit/internal'
import { runWithXid, transactions, type Tx } from '@settee/tx/internal/client'
import { defineBranch, runInNewBranch, type BranchKey } from '@settee/tx/internal/resource'
import { badRequest, runtimeError } from '../errors.ts'
import type { InvocationResponse } from '../invocation/contract.ts'
import type { IncomingInvocation, Interceptor } from '../invocation/interface.ts'
import type { BlockHost } from '../block-host.ts'
import { barrierHeaders } from './barrier-headers.ts'
import { callRoute, describeResponse, isSuccess } from './route-call.ts'
import type { TccSpec } from './tcc-resource.ts'

/**
 * The request of a try, which the coordinator stores as the context of its branch.
 * @format
 */
interface StoredRequest {
  readonly format: string
  /** In base64. */
  readonly body: string
  readonly contentType: string
  readonly query: string
  readonly typeUrl: string
}

/** In base64 and JSON, both together stay below the coordinator's limit of 64,000 characters. */
const maxBodyBytes = 40 * 1024
const maxHeadLength = 2000

/** Only the runtime may set them. CGI and WSGI servers read an underscore as a hyphen. */
const ownHeader = /^(tcc|barrier)[-_]/

type Deliver = Parameters<Interceptor>[1]

export class TccAction {
  readonly #runtime: BlockHost
  readonly #spec: TccSpec
  readonly #name: string
  readonly #tx: Tx
  readonly #join: ReturnType<typeof defineBranch<object>>

  /** From now on, the coordinator sends this process the pending branches of the action. */
  constructor(runtime: BlockHost, spec: TccSpec) {
    this.#runtime = runtime
    this.#spec = spec
    this.#name = spec.resource.name
    this.#tx = transactions(runtime.ctx)
    this.#join = defineBranch<object>(this.#tx, {
      name: this.#name,
      confirm: (stored, branch) => this.#end('confirm', stored as StoredRequest, branch),
      cancel: (stored, branch) => this.#end('cancel', stored as StoredRequest, branch),
    })
  }

  /** Resolves with the application's response. Only a 2xx whose body is not `false` allows the commit. */
  async try(invocation: IncomingInvocation, deliver: Deliver): Promise<InvocationResponse> {
    const { xid } = currentContext()
    const entries = Object.entries(invocation.headers).filter(([name]) => !ownHeader.test(name))
    const send = (ownHeaders = {}) =>
      deliver({ ...invocation, headers: { ...Object.fromEntries(entries), ...ownHeaders } })
    if (xid === undefined) {
      if (this.#spec.allowWithoutTransaction) return send()
      throw badRequest(
        `/${this.#spec.try} is the try of the TCC action "${this.#name}"; begin a transaction, and send its xid in the header tx-xid`,
      )
    }
    let isRegistered = false
    let response: InvocationResponse | undefined
    try {
      const context = this.#store(invocation)
      const newBranch = { name: this.#name, context, fields: {}, join: this.#join }
      return await runInNewBranch(this.#tx, newBranch, async (_, branch) => {
        isRegistered = true
        response = await runWithXid(undefined, () => send(headersOf('try', branch)))
        if (hasReserved(response)) return response
        throw new Error('the try has failed')
      })
    } catch (error) {
      if (response !== undefined && !hasReserved(response)) return response
      // Without a branch, nothing else would prevent the commit.
      const reason = `the try of "${this.#name}" has failed: ${messageOf(error)}`
      if (!isRegistered) await this.#tx.rollback(xid, reason).catch(this.#runtime.ctx.log.debug)
      // A new error keeps RPC from sending the try to another replica, as a second branch.
      if (isSetteeError(error, 'SETTEE_RUNTIME_APP_UNREACHABLE'))
        throw runtimeError('SETTEE_RUNTIME_APP_UNREACHABLE', reason, { cause: error })
      throw error
    }
  }

  #store({ body, headers, query, typeUrl = '' }: IncomingInvocation): StoredRequest {
    const contentType = headerText(headers, 'content-type')
    const headLength = JSON.stringify(contentType + query + typeUrl).length - 2
    if (body.length > maxBodyBytes || headLength > maxHeadLength) {
      throw runtimeError(
        'SETTEE_RUNTIME_TOO_LARGE',
        `the try of "${this.#name}" has a body of ${body.length} bytes, and ${headLength} characters of query and content type; the limits are ${maxBodyBytes} and ${maxHeadLength}, so send an id in place of the data`,
      )
    }
    const base64 = Buffer.from(body).toString('base64')
    return { format: 'route/1', body: base64, contentType, query, typeUrl }
  }

  /** The coordinator retries if it rejects. */
  async #end(phase: 'confirm' | 'cancel', stored: StoredRequest, branch: BranchKey): Promise<void> {
    if (stored.format !== 'route/1') {
      throw new Error(
        `a newer release, or an action in TypeScript or Java, has registered this branch of "${this.#name}"; run that program until the branch has ended`,
      )
    }
    const { contentType, query, typeUrl } = stored
    const route = this.#spec[phase]
    const headers = {
      ...(contentType && { 'content-type': contentType }),
      ...headersOf(phase, branch),
    }
    const body = Buffer.from(stored.body, 'base64')
    const response = await callRoute(this.#runtime, { route, query, headers, body, typeUrl })
    if (!isSuccess(response)) throw new Error(describeResponse(route, response))
  }
}

function hasReserved(response: InvocationResponse): boolean {
  const isFalse =
    response.body.length < 16 && Buffer.from(response.body).toString().trim() === 'false'
  return isSuccess(response) && !isFalse
}

/** The keys are those of `tcc()`. */
function headersOf(phase: 'try' | 'confirm' | 'cancel', { xid, branchId }: BranchKey) {
  const id = `${xid}:${branchId}`
  return {
    'tcc-xid': xid,
    'tcc-branch-id': String(branchId),
    'tcc-phase': phase,
    ...barrierHeaders({
      idempotencyKey: `${id}:${phase}`,
      confirms: phase === 'confirm' ? `${id}:try` : undefined,
      undoes: phase === 'cancel' ? `${id}:try` : undefined,
    }),
  }
}
