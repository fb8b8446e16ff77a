/**
 * What was begun in a global transaction and has not ended. Whoever forgets an `await` would commit
 * without it: it arrives when the transaction is over, and is refused, while everybody believes
 * that it has happened.
 */
import { currentContext, type RequestContext } from './context.ts'

/** A field, so that a copy of the context with a business key or a span has it too. */
const pendingWork: unique symbol = Symbol.for('settee.pendingWork')
type WatchedContext = RequestContext & { [pendingWork]?: PendingWork }

/** `work`, which must have ended when the function does that runs in `context`. */
export function trackWork<Result>(
  name: string,
  work: Promise<Result>,
  context: RequestContext = currentContext(),
): Promise<Result> {
  if (context.xid === undefined) return work
  const pending = (context as WatchedContext)[pendingWork]
  return pending?.xid === context.xid ? pending.track(name, work) : work
}

export class PendingWork {
  readonly xid: string | undefined
  readonly #names = new Map<Promise<unknown>, string>()

  /** @param context in which the function is going to run; one that nobody else has yet. */
  constructor(context: WatchedContext) {
    this.xid = context.xid
    if (context.xid !== undefined) context[pendingWork] = this
  }

  track<Result>(name: string, work: Promise<Result>): Promise<Result> {
    // Half the promises of `finally`, for each statement.
    const tracked = work.then(
      (result) => {
        this.#names.delete(tracked)
        return result
      },
      (error: unknown) => {
        this.#names.delete(tracked)
        throw error
      },
    )
    this.#names.set(tracked, name)
    return tracked
  }

  /**
   * The result of the function that began it.
   * @throws what `fail` makes of the sentence that names what still runs.
   */
  async finish<Result>(
    result: Result | PromiseLike<Result>,
    fail: (sentence: string) => Error,
  ): Promise<Result> {
    const value = await result
    // What has its answer may still be putting things away.
    if (this.#names.size > 0) await new Promise(setImmediate)
    if (this.#names.size > 0) throw fail(this.#describe())
    return value
  }

  #describe(): string {
    // That it fails later on is then no news, and no unhandled rejection.
    for (const work of this.#names.keys()) work.catch(() => {})
    const names = [...new Set(this.#names.values())]
    const more = names.length > maxNames ? ` and ${names.length - maxNames} more` : ''
    const what = `${names.slice(0, maxNames).join(', ')}${more}`
    return `${what} had not ended when the function did that began it; await it there`
  }
}

const maxNames = 5
