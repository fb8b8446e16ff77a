/** `wrapHandlers`: the hook that runs around every job, consumer and step of an application. */
import type { HandlerContext } from '@settee/kit/internal'
import { badOption } from './errors.ts'
import { defineModule, type AppContext, type Module } from './module.ts'

/** What a wrapper learns about the attempt that it wraps. */
export interface WrappedHandler extends Pick<HandlerContext, 'id' | 'attempt' | 'isLastAttempt'> {
  readonly kind: 'job' | 'consumer' | 'step'
  /** The name of the job or topic. For a step, that of its saga or workflow, a slash and its own. */
  readonly name: string
  /** The job's payload, the message's body, or the input of the step's saga or workflow. */
  readonly payload: unknown
}

/** The argument of {@link wrapHandlers}. `next` runs the handler, and resolves with its result. */
export type HandlerWrapper = (handler: WrappedHandler, next: () => Promise<unknown>) => unknown

export class HandlerWrappers {
  readonly #wrappers: HandlerWrapper[] = []

  /** It can change until the modules start, so read it for each attempt. */
  get isEmpty(): boolean {
    return this.#wrappers.length === 0
  }

  add(wrapper: HandlerWrapper): void {
    this.#wrappers.push(wrapper)
  }

  /** Calls `work` at most once, and settles only after it has ended. */
  run<Result>(handler: WrappedHandler, work: () => Result): Promise<Awaited<Result>> {
    return this.#runFrom(0, handler, work) as Promise<Awaited<Result>>
  }

  async #runFrom(index: number, handler: WrappedHandler, work: () => unknown): Promise<unknown> {
    const wrapper = this.#wrappers[index]
    if (wrapper === undefined) return work()
    let inner: Promise<unknown> | undefined
    let hasEnded = false
    const next = (): Promise<unknown> => {
      inner ??= hasEnded ? Promise.reject(notCalled()) : this.#runFrom(index + 1, handler, work)
      // The wrapper may not await it, and the error is reported below.
      inner.catch(ignore)
      return inner
    }
    try {
      await wrapper(handler, next)
    } catch (error) {
      // A retry must not overlap the handler.
      await inner?.catch(ignore)
      throw error
    } finally {
      hasEnded = true
    }
    if (inner === undefined) throw notCalled()
    return inner
  }
}

function ignore(): void {}

function notCalled(): Error {
  return badOption(
    'a function of wrapHandlers() ended without calling next(), so the handler did not run; write "return next()", or throw refuse(reason) to give the work up',
  )
}

const wrappersKey = Symbol('handler wrappers')

export function handlerWrappersOf(ctx: Pick<AppContext, 'share'>): HandlerWrappers {
  return ctx.share(wrappersKey, () => ({ value: new HandlerWrappers(), instance: {} }))
}

/** Shared, because modules with one name must have the same settings. */
const settings = {}

/**
 * Runs a function around every attempt of every job, consumer and step, for example to report errors
 * or to enter a tenant's context. The wrapper that is added first is the outermost.
 *
 * ```ts
 * app.use(wrapHandlers(async (handler, next) => {
 *   try {
 *     await next()
 *   } catch (error) {
 *     if (handler.isLastAttempt) Sentry.captureException(error, { tags: { name: handler.name } })
 *     throw error
 *   }
 * }))
 * ```
 *
 * The attempt has the handler's result or error, whatever the wrapper returns or catches. An error
 * that the wrapper throws replaces both. Further calls of `next` return the first call's promise, and
 * an attempt without such a call fails.
 *
 * @throws SETTEE_BOOT_BAD_OPTION.
 */
export function wrapHandlers(wrapper: HandlerWrapper): Module {
  if (typeof wrapper !== 'function')
    throw badOption('wrapHandlers() needs a function, such as (handler, next) => next()')
  return defineModule({
    name: 'wrappers',
    summary: 'Functions that run around every job, consumer and step.',
    settings,
    create(ctx) {
      handlerWrappersOf(ctx).add(wrapper)
      return {}
    },
  })
}
