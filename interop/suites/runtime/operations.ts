/** The requests that each SDK's program executes. The Python and Java programs follow this too. */
import type { Json } from '@settee/interop/java'

export interface Request {
  readonly store?: string
  /** The key of a value, lock, setting, secret or sequence, or the name of a job. */
  readonly key?: string
  readonly keys?: readonly string[]
  /** `transact` deletes this key, and then saves `key`. */
  readonly deletedKey?: string
  readonly data?: Json
  readonly etag?: string
  readonly owner?: string
  readonly topic?: string
  readonly app?: string
  readonly method?: string
  readonly xid?: string
  readonly dueTime?: string
  readonly sql?: string
  /** The parameters of `sql`, as JSON. */
  readonly params?: string
  /** `encrypt` and `decrypt` read the file `from`, and write the file `to`. */
  readonly from?: string
  readonly to?: string
  readonly algorithm?: string
  readonly cipher?: string
}

/** An item of `getBulk`, which omits missing keys. */
export interface Item {
  readonly key: string
  readonly data: Json
  readonly etag: string
}

/** An item of `received`. The kind is `event`, `job`, `configuration` or the invoked method. */
export interface Delivery {
  readonly kind: string
  readonly data: Json
}

export function xidHeader({ xid }: Request): Record<string, string> {
  return xid === undefined ? {} : { 'tx-xid': xid }
}
