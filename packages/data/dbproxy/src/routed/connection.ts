/**
 * A connection of the application whose statements a {@link Router} sends to other connections: one
 * at a time, each in the async context of its call. A subclass for each driver receives the calls
 * from the driver and returns the results in the driver's format.
 *
 *     call ─► queue ─► session ─┬─ one server ─► passed to a link unchanged
 *                               └─ several ────► a reader, played back to the call
 */
import type { RequestContext } from '@settee/kit/internal'
import { ignore } from './pending-work.ts'
import type { Call, Link, RouteOutcome, Reader, RoutedSession, Router } from './ports.ts'

export type Failure = { readonly error: unknown } | undefined

/** Delivers the rows that the engine has read to one call of the application. */
export interface Playback<Form, Row, Head> {
  readonly call: Call<Form>
  /** @throws when the call may not contain several statements. */
  checkMany(): void
  /** Delivers a result that the engine has merged. */
  play(reader: Reader<Row, Head>, hasMore: boolean): Promise<void>
  /** Delivers the result of a single shard connection. */
  playLink(reader: Reader<{ readonly row: Row }, Head>, hasMore: boolean): Promise<void>
  /** Reports the end to the application, and calls `finish` of the connection. */
  end(failure: Failure): void
}

export const noValues: readonly unknown[] = []

export abstract class RoutedConnection<
  Form,
  Row,
  Head,
  OwnLink extends Link<Form, Row, Head> & { readonly pool: object | undefined },
> {
  readonly session: RoutedSession<Form, Row, Head, OwnLink>
  protected readonly router: Router
  protected isEnded = false
  #isBusy = false
  #wasGlobal = false
  /** Whether several statements in one string form one transaction, as in PostgreSQL. */
  protected abstract readonly hasImplicitTransactions: boolean

  constructor(router: Router, isIntercepted: (pool: object) => boolean) {
    this.router = router
    this.session = router.openSession<Form, Row, Head, OwnLink>({
      // A second connection to the same server is opened outside of its pool, because other callers
      // may have exhausted that pool.
      openLink: ({ pool }) =>
        this.openLink(
          pool,
          this.session.links.some((link) => link.pool === pool && !link.isClosed),
        ),
      readValue: (value) => this.readValue(value),
      isIntercepted: ({ pool }) => isIntercepted(pool),
    })
  }

  /**
   * As with at(), a local transaction that was left open inside a global transaction must not reach
   * the connection's next user.
   */
  release(): void {
    if (this.#wasGlobal && !this.#isBusy && this.session.status !== 'I') this.session.reset()
  }

  end(): void {
    this.isEnded = true
    this.session.reset()
  }

  /** @param isSpare true if the connection must be opened outside of the pool. */
  protected abstract openLink(pool: object, isSpare: boolean): Promise<OwnLink>
  protected abstract readValue(value: unknown): unknown
  /** Sends the active call unchanged on a shard connection. */
  protected abstract pass(link: OwnLink): void
  /** Creates the playback for the active call. */
  protected abstract openPlayback(
    text: string,
    values: readonly unknown[],
  ): Playback<Form, Row, Head>
  /** The driver's error for a connection that has ended. */
  protected abstract endedError(): Error

  protected noteStart(context: RequestContext): void {
    this.#isBusy = true
    this.#wasGlobal = context.xid !== undefined
  }

  protected noteFinish(): void {
    this.#isBusy = false
    this.session.finish()
    // Reset again, because the session may have opened a shard connection after this connection
    // ended.
    if (this.isEnded) this.session.reset()
  }

  /** Runs the active call. */
  protected send(text: string, values: readonly unknown[]): void {
    const link = this.session.route(text, values)
    if (link === undefined) void this.#run(this.openPlayback(text, values))
    else this.pass(link)
  }

  async #run(playback: Playback<Form, Row, Head>): Promise<void> {
    let failure: Failure
    try {
      const outcome = await this.session.run(playback.call)
      if (outcome.kind === 'pass' && !outcome.link.isClosed && !this.isEnded) {
        return this.pass(outcome.link)
      }
      if (outcome.kind === 'many') await this.#playMany(playback, outcome.texts)
      else await this.#play(playback, playback.call, outcome, false)
    } catch (error) {
      failure = { error }
    }
    // Uses a separate tick, so that an error thrown by a callback becomes an uncaught exception.
    process.nextTick(() => playback.end(failure))
  }

  async #play(
    playback: Playback<Form, Row, Head>,
    call: Call<Form>,
    outcome: RouteOutcome<OwnLink, Row, Head>,
    hasMore: boolean,
  ): Promise<void> {
    if (outcome.kind === 'read') {
      const { reader } = outcome
      return playback.play(reader, hasMore).finally(() => reader.close())
    }
    if (outcome.kind === 'many') {
      throw this.router.refuse('statements within a statement', 'send it alone')
    }
    try {
      if (this.isEnded) throw this.endedError()
      const reader = await outcome.link.open(call, { form: call.form, hiddenCount: 0 })
      await playback.playLink(reader, hasMore).finally(() => reader.close())
    } catch (error) {
      this.session.fail(error)
      throw error
    }
  }

  async #playMany(playback: Playback<Form, Row, Head>, texts: readonly string[]): Promise<void> {
    const { session, hasImplicitTransactions } = this
    playback.checkMany()
    try {
      for (const [index, text] of texts.entries()) {
        // Repeated for each statement, because a COMMIT among them ends the implicit transaction.
        if (hasImplicitTransactions) session.beginImplicit()
        const call = { text, values: noValues, form: playback.call.form }
        await this.#play(playback, call, await session.run(call), index + 1 < texts.length)
      }
    } catch (error) {
      if (hasImplicitTransactions) await session.endImplicit().catch(ignore)
      throw error
    }
    if (hasImplicitTransactions) await session.endImplicit()
  }
}
