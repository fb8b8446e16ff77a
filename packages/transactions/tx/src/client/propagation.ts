/**
 * Propagation: how work relates to the surrounding global transaction. Based on
 * org.apache.seata.tm.api.transaction.Propagation.
 *
 *                     no transaction     in a transaction
 *     REQUIRED        begins one         joins it
 *     REQUIRES_NEW    begins one         begins another; the outer one resumes afterwards
 *     NOT_SUPPORTED   runs without       runs without
 *     SUPPORTS        runs without       joins it
 *     NEVER           runs without       SETTEE_TX_PROPAGATION
 *     MANDATORY       SETTEE_TX_...      joins it
 */
import { currentPart, runWithContext, trackSql, type RequestContext } from '@settee/kit/internal'
import { badOption, txError } from '../errors.ts'

/** How work relates to the surrounding global transaction. The names are those of Seata. */
export type Propagation =
  | 'REQUIRED'
  | 'REQUIRES_NEW'
  | 'NOT_SUPPORTED'
  | 'SUPPORTS'
  | 'NEVER'
  | 'MANDATORY'

/**
 * The action that a propagation requires: begin a transaction, keep the current context, or leave
 * the transaction.
 */
export type PropagationStep = 'begin' | 'stay' | 'leave'

/** @throws SETTEE_TX_PROPAGATION, SETTEE_TX_BAD_OPTION. */
export function stepPropagation(
  propagation: Propagation,
  xid: string | undefined,
  name: string,
): PropagationStep {
  const isInside = xid !== undefined
  switch (propagation) {
    case 'REQUIRED':
      return isInside ? 'stay' : 'begin'
    case 'REQUIRES_NEW':
      return 'begin'
    case 'NOT_SUPPORTED':
      return isInside ? 'leave' : 'stay'
    case 'SUPPORTS':
      return 'stay'
    case 'NEVER':
      if (!isInside) return 'stay'
      throw txError(
        'SETTEE_TX_PROPAGATION',
        `"${name}" must never run inside a global transaction, but it was called in ${xid}`,
      )
    case 'MANDATORY':
      if (isInside) return 'stay'
      throw txError(
        'SETTEE_TX_PROPAGATION',
        `"${name}" must run inside a global transaction, but it was called outside one`,
      )
    default:
      throw badOption(
        `propagation must be one of Seata's values, such as REQUIRED, not ${String(propagation)}`,
      )
  }
}

/** Runs `work` in the transaction of `context`, if any, which cannot commit half of `work`. */
export async function runJoined<Result>(
  name: string,
  context: RequestContext,
  work: () => Result | PromiseLike<Result>,
): Promise<Result> {
  const joined = currentPart(context)?.openPart(context)
  if (joined === undefined) return work()
  // If nobody awaits it, the transaction waits for it as for a statement, to see whether it writes.
  const ended = Promise.withResolvers<void>()
  void trackSql(name, ended.promise)
  try {
    return await runWithContext(joined.context, work)
  } catch (error) {
    joined.part.fail(name, error)
    throw error
  } finally {
    ended.resolve()
  }
}
