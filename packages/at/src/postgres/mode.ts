/** The seam between a connection of `pg` and what makes branches of its statements: AT or XA. */
import type { Conflict, LockEnvironment, Outcome } from '../global-lock.ts'
import type { Watched } from '../watch.ts'
import type { PgClient, PgQuery, PgResult } from './pg-driver.ts'

/** What became of a statement; undefined when the driver is to send it as it is. */
export type Handled = Outcome<PgResult> | undefined

/** Of the kinds a connection knows `PASS`, sent as it is, and `MANY`, several in one string. */
interface Planned {
  readonly kind: string
}

/** A mode on one connection; `AtClient` says what each member means. */
export interface ClientMode extends Watched {
  readonly isOpen: boolean
  readonly conflict?: Conflict | undefined
  readonly failure?: Error | undefined
  planOf(text: string): Planned | Promise<Planned>
  handle(
    query: PgQuery,
    xid: string | undefined,
    options?: { readonly isPooled?: boolean; readonly plan?: Planned },
  ): Promise<Handled>
  checkReads(text: unknown, xid: string | undefined): Promise<void>
  fail(error: Error): void
}

/** A mode on one database. */
export interface PgMode extends LockEnvironment {
  /** @param session runs statements on the connection, past all interception. */
  readonly openClient: (session: PgClient) => ClientMode
}
