/** Lets worker threads check rights with a copy of the main thread's policy. */
import { isDeepStrictEqual } from 'node:util'
import { replaceTokens, Secret, systemClock, TokenList, type Access } from '@settee/kit/internal'
import type { Policy } from './core/policy.ts'
import type { TrafficBatch } from './core/traffic.ts'
import { PolicyAccess } from './policy-access.ts'
import type { Epochs } from './proof-time.ts'

/** Plain data that can be sent to a thread. */
export interface AccessUpdate {
  readonly policy: Policy
  readonly unknownReason: string | undefined
  /** The current token of the process. */
  readonly token?: string
  readonly epochs?: Epochs
}

export type { TrafficBatch }

/** The main thread's side for one worker thread. */
export class AccessFeed {
  readonly #access: PolicyAccess
  #sent: AccessUpdate | undefined

  /** Returns undefined if `access` has no policy to share. */
  static of(access: Access): AccessFeed | undefined {
    return access instanceof PolicyAccess ? new AccessFeed(access) : undefined
  }

  private constructor(access: PolicyAccess) {
    this.#access = access
  }

  /** Returns what the thread must apply, or undefined if nothing has changed. */
  takeUpdate(): AccessUpdate | undefined {
    const {
      policy,
      token,
      time: { current, oldest },
      permissions: { unknownReason },
    } = this.#access
    const sent = this.#sent
    const epochs = { current, oldest }
    const isSame =
      sent?.policy === policy &&
      sent.unknownReason === unknownReason &&
      sent.token === token &&
      isDeepStrictEqual(sent.epochs, epochs)
    return isSame ? undefined : (this.#sent = { policy, unknownReason, token, epochs })
  }

  /** Adds the attempts that the thread has checked to those that the process reports. */
  addTraffic({ rows }: TrafficBatch): void {
    for (const { allowed, wouldRefuse, refused, ...attempt } of rows) {
      const outcome = refused > 0 ? 'refused' : wouldRefuse > 0 ? 'wouldRefuse' : 'allowed'
      this.#access.permissions.addCount(attempt, outcome, allowed + wouldRefuse + refused)
    }
  }
}

/** The worker thread's side. It refuses every call until its first update. */
export class ThreadAccess extends PolicyAccess {
  readonly #token: TokenList

  constructor(token: string, onError: (error: unknown) => void) {
    const list = new TokenList(new Secret(token))
    super({ clock: systemClock, token: list, onError })
    this.#token = list
    this.permissions.unknownReason = 'the process is loading its access rules; try again'
  }

  apply({ policy, unknownReason, token, epochs = this.epochs }: AccessUpdate): void {
    this.epochs = epochs
    if (token !== undefined) replaceTokens(this.#token, new Secret(token))
    this.permissions.unknownReason = unknownReason
    this.setPolicy(policy)
  }
}
