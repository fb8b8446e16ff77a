/** Identifies the clients that lack the store's token, by their own token or their certificate. */
import type { InternalAccess, Caller, Clock } from '@settee/kit/internal'
import type { ServiceClaim } from '@settee/raft/internal'
import { callerOfSocket, closeWhenRevoked } from '@settee/wire/internal'

/** A node learns of a new token within about a second. A client waits 2 s for the handshake. */
const newTokenWaitMs = 1500
const maxWaitingClients = 256

export class Authenticator {
  readonly #access: InternalAccess
  readonly #clock: Clock
  #waitingCount = 0

  constructor(access: InternalAccess, clock: Clock) {
    this.#access = access
    this.#clock = clock
  }

  /** Rejects if too many wrong signatures have arrived to check this one. */
  readonly identify = async (claim: ServiceClaim): Promise<Caller | undefined> => {
    const { socket, signature, challenge } = claim
    if (signature === undefined) {
      const caller = callerOfSocket(socket)
      return caller && this.#access.isNamed(caller) ? caller : undefined
    }
    const find = (): Caller | undefined => this.#access.callerOfSignature?.(signature, challenge)
    const caller = find() ?? (await this.#awaitToken(signature, find))
    if (caller === undefined || this.#access.isRevoked(caller.credential)) return undefined
    closeWhenRevoked(this.#access, socket, caller)
    return caller
  }

  async #awaitToken(
    signature: string,
    find: () => Caller | undefined,
  ): Promise<Caller | undefined> {
    const limitError = this.#access.checkProofLimit?.(signature)
    if (limitError !== undefined) throw limitError
    // The signature has the form `VERSION.ID.…`.
    const isRevoked = this.#access.isRevoked(signature.split('.', 2)[1] ?? '')
    if (isRevoked || this.#waitingCount >= maxWaitingClients) return undefined
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = this.#clock.after(newTokenWaitMs, resolve)
    const stop = this.#access.onChange(() => find() && resolve())
    this.#waitingCount++
    await promise
    this.#waitingCount--
    timer.cancel()
    stop()
    return find()
  }
}
