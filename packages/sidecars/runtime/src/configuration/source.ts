/** What a configuration component offers, wherever its values are. */

export interface Item {
  /** A store in Redis leaves out what is empty, as Dapr does. */
  readonly value?: string
  readonly version?: string
  /** From the control plane, `{ deleted: 'true' }` in the update for a key that was unset. */
  readonly metadata?: Readonly<Record<string, string>>
}

export type Items = Readonly<Record<string, Item>>

export interface Query {
  readonly storeName: string
  /** Empty means all keys. */
  readonly keys: readonly string[]
  readonly metadata: Readonly<Record<string, string>>
}

/** Resolves with the keys that must be sent again. */
export type Send = (items: Items) => Promise<readonly string[]>

export interface Source {
  /** Omits the keys that have no value. */
  get(query: Query): Promise<Items>
  /**
   * Resolves when no later change can be missed. `follow` then sends the changes until `signal`
   * aborts. A slow subscriber skips values, but always gets the last one.
   */
  watch(query: Query, signal: AbortSignal): Promise<{ follow(send: Send): Promise<void> }>
  close?(): Promise<void>
}

export const resendBackoff = { minMs: 100, maxMs: 10_000 }
