/** The names of earlier releases that `registry` keeps working; see docs/contributing/deprecated-names.md. */
import { warnDeprecated, type Random, type SetteeError } from '@settee/kit/internal'
import type { Session } from './core/model.ts'

/** The fields that `RegistryClientOptions` had in earlier releases. */
export interface DeprecatedClientOptions {
  /**
   * Receives refused registrations, which then do not reach `onWarning`.
   * @deprecated Use `onWarning`, and test for the code SETTEE_REGISTRY_REFUSED.
   */
  readonly onRefused?: (error: SetteeError) => void
}

export function warnOfDeprecatedClientOptions({ onRefused }: DeprecatedClientOptions): void {
  if (onRefused === undefined) return
  warnDeprecated('the option "onRefused" of createRegistryClient()', 'use "onWarning"')
}

/** The fields that `RegistryServerOptions` had in earlier releases. */
export interface DeprecatedServerOptions {
  /** @deprecated Omit it: the server draws no random numbers. */
  readonly random?: Random
}

export function warnOfDeprecatedServerOptions({ random }: DeprecatedServerOptions): void {
  if (random === undefined) return
  warnDeprecated(
    'the option "random" of createRegistryServer()',
    'omit it, because the server draws no random numbers',
  )
}

/** The fields that `Publisher` and `Subscription` had in earlier releases. */
export abstract class DeprecatedRegistrationFields {
  declare readonly session: Session

  /**
   * `ip:port#number` of the connection.
   * @deprecated Use `session.address` and `session.number`.
   */
  get connectionId(): string {
    warnDeprecated('"connectionId" of a publisher or subscription', 'use "session"')
    return `${this.session.address}#${this.session.number}`
  }
}
