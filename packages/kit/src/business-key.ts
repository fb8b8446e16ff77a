/**
 * What the business calls a request: `order-42`. It is set once, where the request enters, travels
 * with it through all services, and finds everything that belongs to it.
 */
import { currentContext, runWithContext } from './context.ts'

/** Its name in the baggage. */
export const businessKeyName = 'business-key'

/**
 * Runs `work` as a part of what `key` names.
 *
 * ```ts
 * await withBusinessKey(`order-${order.id}`, () => tx.run({ name: 'purchase' }, …))
 * ```
 */
export function withBusinessKey<Result>(key: string, work: () => Result): Result {
  const context = currentContext()
  return runWithContext(
    { ...context, baggage: { ...context.baggage, [businessKeyName]: key } },
    work,
  )
}

/** The business key of the running request; undefined when nobody has set one. */
export function currentBusinessKey(context = currentContext()): string | undefined {
  return context.baggage?.[businessKeyName]
}
