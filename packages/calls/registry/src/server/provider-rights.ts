/** Enforces the right `provide` for all protocols, also on the endpoints that are already listed. */
import { accessNameOf, SetteeError, type Access, type Caller } from '@settee/kit/internal'
import type { AccessResources } from '@settee/kit/internal'
import type { Publisher } from '../core/registry.ts'
import type { PublisherRegister } from '../protocol/messages.ts'

/** A client that registers endpoints. The registry's own publications have none. */
export interface Provider {
  /** Undefined for an anonymous client. */
  readonly caller: Caller | undefined
  /** Closes the client's connection, so that it registers again and learns of the refusal. */
  readonly disconnect?: () => void
}

/**
 * Returns the name that access rules use: the interface of `shop.Stock:1.0@DEFAULT` or of Dubbo's
 * `providers:shop.Stock:1.0:`, and otherwise the name of the service or application.
 */
export function resourceOf(dataId: string): string {
  return accessNameOf(/^(?:providers:)?([^@]*)/.exec(dataId)![1]!) || dataId
}

export function describeResources(
  data: ReadonlyMap<string, { readonly dataId: string }>,
): AccessResources {
  return { listNames: { contracts: () => data.values().map(({ dataId }) => resourceOf(dataId)) } }
}

export class ProviderRights {
  readonly #access: () => Access
  /** A listing keeps its `register` after its connection has closed. */
  readonly #providers = new WeakMap<PublisherRegister, Provider>()

  constructor(access: () => Access) {
    this.#access = access
  }

  check(provider: Provider | undefined, dataId: string): SetteeError | undefined {
    // Under such names, Dubbo's consumers register themselves for its console.
    if (provider === undefined || dataId.startsWith('consumers:')) return undefined
    const [access, { caller }] = [this.#access(), provider]
    if (caller !== undefined && access.isRevoked(caller.credential))
      return accessDenied(`the ${caller.verifiedBy} of "${caller.name}" has been revoked`)
    return access.permission('provide', resourceOf(dataId)).check(caller)
  }

  setProvider({ register }: Publisher, provider: Provider | undefined): void {
    if (provider !== undefined) this.#providers.set(register, provider)
  }

  /** Returns the listed endpoints whose provider has lost its right. */
  *findDenied(
    publishers: Iterable<Publisher>,
  ): Iterable<{ publisher: Publisher; provider: Provider; error: SetteeError }> {
    for (const publisher of publishers) {
      const provider = this.#providers.get(publisher.register)
      const error = this.check(provider, publisher.register.dataId)
      // A retryable error means that the rules are unknown, which must not empty the lists.
      if (error?.retryable === false) yield { publisher, provider: provider!, error }
    }
  }
}

export function accessDenied(message: string): SetteeError {
  return new SetteeError('SETTEE_ACCESS_DENIED', false, message)
}
