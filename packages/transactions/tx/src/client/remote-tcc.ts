/**
 * The caller's side of Seata's remote form of TCC. Based on the TccActionInterceptor that Seata 1.x
 * puts around a SOFARPC or Dubbo reference.
 *
 *     caller    register the branch ─► call the try, with a BusinessActionContext
 *     provider                         try ─► … confirm or cancel, called by the coordinator
 */
import { checkOptionNames, currentContext, runWithContext, trackWork } from '@settee/kit/internal'
import { badOption } from '../errors.ts'
import type { BusinessActionContext } from './callers-try.ts'
import { createJoin } from './function-branch.ts'
import type { TransactionHost } from './resource.ts'
import { runInNewBranch, selectParameters } from './tcc.ts'

/** The argument of {@link remoteTcc}. */
export interface RemoteTccDefinition<Context, Result> {
  /** The `name` in the provider's `@TwoPhaseBusinessAction`. */
  readonly name: string
  /** Calls the provider's try, with `caller` as its `BusinessActionContext` argument. `false` fails it. */
  readonly try: (context: Context, caller: BusinessActionContext) => Result | PromiseLike<Result>
  /**
   * If true, the provider checks `tcc_fence_log` before confirm and cancel. Its try must then write
   * the row; otherwise every cancel is skipped as an empty rollback. Default false.
   */
  readonly fence?: boolean
}

const definitionNames = { name: true, try: true, fence: true }

/**
 * Calls a TCC action whose provider expects the caller to register the branch, as Seata does up to
 * 2.0. It needs Settee's coordinator, or seata-server up to 1.6.
 *
 * ```ts
 * const hold = remoteTcc(tx, {
 *   name: 'seat',
 *   try: ({ seat }: { seat: string }, caller) => seats.prepare({ caller, seat }),
 * })
 * await tx.run({ name: 'trip' }, () => hold({ seat: '12A' }))
 * ```
 *
 * @returns a function like that of `tcc`. Its argument becomes the provider's `actionContext`. It
 *   rejects with SETTEE_TX_BRANCH_REFUSED unless exactly one connected application has the action.
 * @throws SETTEE_TX_BAD_OPTION.
 */
export function remoteTcc<Context extends object, Result = unknown>(
  host: TransactionHost,
  definition: RemoteTccDefinition<Context, Result>,
): (context: Context) => Promise<Result> {
  checkOptionNames('remoteTcc()', definition, definitionNames, badOption)
  const { name, fence = false } = definition
  if (typeof name !== 'string' || typeof definition.try !== 'function') {
    throw badOption(`remoteTcc() needs a name and the function try; "${name}" lacks one of them`)
  }
  host.resources.connect?.()
  const join = createJoin(host, name, true)
  // The coordinator recognises the remote form by `sys::prepare`, Java's name of the try method.
  const fields = { useTCCFence: fence, 'sys::prepare': 'try' }
  const registerAndTry = (context: Context): Promise<Result> =>
    runInNewBranch(host, { name, context, fields, join }, (stored, { xid, branchId }) => {
      const caller = { xid, branchId: String(branchId), actionName: name, actionContext: stored }
      return runWithContext({ ...currentContext(), tccTryXid: xid }, () =>
        definition.try(selectParameters<Context>(stored), caller),
      )
    })
  return (context) => trackWork(`the try of "${name}"`, registerAndTry(context))
}
