/** Finds the caller of each call, and checks its right to call the method. */
import { isSetteeError, type Access, type Clock, type SetteeError } from '@settee/kit/internal'
import { findCaller, ProofWaiter } from '@settee/wire/internal'
import type { ServedMethod } from './served-methods.ts'
import type { ServerCall } from './server-call.ts'

export class Authorizer {
  readonly #access: Access
  readonly #waiter: ProofWaiter

  constructor(access: Access, clock: Clock) {
    this.#access = access
    this.#waiter = new ProofWaiter(access, clock)
  }

  /** Puts the caller into the call's context. Returns the error if the call must be refused. */
  check(
    { accessName, permission }: ServedMethod,
    call: ServerCall,
    isRunning = false,
  ): SetteeError | undefined {
    if (permission === undefined) return undefined
    const caller = findCaller(this.#access, accessName, call, call.callers, isRunning)
    if (caller instanceof Error) return caller
    if (caller !== undefined) call.context.caller = caller
    return permission.check(caller)
  }

  /** Resolves when a refused call should be checked again; undefined if the refusal is final. */
  wait(method: ServedMethod, call: ServerCall, refusal: SetteeError): Promise<void> | undefined {
    if (!isSetteeError(refusal, 'SETTEE_WIRE_BAD_PROOF')) return undefined
    return this.#waiter.wait(method.accessName, call)
  }

  /** Aborts a stream when its caller loses the right. Returns a function that ends the watch. */
  watch(method: ServedMethod, call: ServerCall): () => void {
    return this.#access.onChange(() => {
      const refusal = this.check(method, call, true)
      if (refusal !== undefined) call.withdraw(refusal)
    })
  }
}
