/** Lets a health check pass the access rules that its service's calls pass. */
import { callerProofHeader, type Access } from '@settee/kit/internal'
import { proofContractHeader } from '@settee/wire/internal'

export const grpcHealthContract = 'grpc.health.v1.Health'

/** The error of a check that was refused with status 401 or 403. */
export class CheckRefusal extends Error {}

/**
 * A check does not know under which name the endpoint's rules are kept, and these may admit only
 * anonymous callers. It therefore tries a proof for each name and then none, and keeps what works.
 */
export class CheckIdentity {
  readonly #access: Pick<Access, 'proofFor'>
  readonly #listContracts: () => readonly string[]
  /** Empty means no proof. */
  #admitted: string | undefined

  constructor(access: Pick<Access, 'proofFor'>, listContracts: () => readonly string[]) {
    this.#access = access
    this.#listContracts = listContracts
  }

  /** Calls `send` until it does not reject with a {@link CheckRefusal}. */
  async run(
    isGrpc: boolean,
    send: (headers: Record<string, string>) => Promise<void>,
  ): Promise<void> {
    const named = this.#listContracts().filter((contract) => contract !== '')
    const others = named.length > 0 && isGrpc ? [grpcHealthContract, ''] : ['']
    const first = this.#admitted === undefined ? [] : [this.#admitted]
    let refusal: unknown
    for (const contract of new Set([...first, ...named, ...others])) {
      const proof = contract === '' ? '' : this.#access.proofFor(contract)
      if (proof === undefined) continue
      const headers = { [callerProofHeader]: proof, [proofContractHeader]: encodeURI(contract) }
      try {
        await send(proof === '' ? {} : headers)
        return void (this.#admitted = contract)
      } catch (error) {
        if (!(error instanceof CheckRefusal)) throw error
        refusal = error
      }
    }
    throw refusal
  }
}
