/**
 * TCC: try, confirm, cancel. Based on Seata's @TwoPhaseBusinessAction and ActionInterceptorHandler.
 *
 *     register the branch ─► try ─► report success ─► … commit ─► confirm
 *                             └─ fails, hangs, crashes ─► … rollback, even on commit ─► cancel
 *
 * A failed try is not reported: a crashed process could not report it, and Seata's coordinator
 * would skip the cancel. Instead, a commit becomes a rollback unless the try has reported success.
 * The try reports to the transaction manager if the transaction began in this process, and
 * otherwise to the coordinator.
 */
import {
  checkOptionNames,
  currentContext,
  currentWork,
  runWithContext,
  trackWork,
} from '@settee/kit/internal'
import { interceptBarrier, type BarrierInterceptor } from '../barrier/barrier.ts'
import { BarrierCallTracker } from '../barrier/call-tracker.ts'
import { badOption, txError } from '../errors.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import { readCallersBranch, type BusinessActionContext } from './callers-try.ts'
import { checkContext } from './context-check.ts'
import { defineBranch, type BranchKey, type JoinOptions } from './function-branch.ts'
import { runWithXid } from './propagation-context.ts'
import type { TransactionHost } from './resource.ts'
import { TryBarriers } from './try-barriers.ts'

/** One attempt of a try, confirm or cancel, and the key for its barriers. */
export interface TccStep extends BranchKey {
  /**
   * The same in try, confirm and cancel. An external service can store the reservation under it.
   */
  readonly id: string
  /** The same in every retry, but different for try, confirm and cancel. */
  readonly idempotencyKey: string
  /** In a confirm: the key of its try. */
  readonly confirms: string | undefined
  /** In a cancel: the key of its try. */
  readonly undoes: string | undefined
}

/**
 * The argument of {@link tcc}. The functions run outside the global transaction, and fail by
 * throwing. A try also fails by returning `false`.
 */
export interface TccDefinition<Context, Result> {
  /** The resource id (in Java, the action name): unique within the application, without commas. */
  readonly name: string
  /** Checks and reserves. If it fails, the transaction rolls back even if the error is caught. */
  readonly try: (context: Context, step: TccStep) => Result | PromiseLike<Result>
  /** Runs after the commit, and is retried until it succeeds. */
  readonly confirm: (context: Context, step: TccStep) => unknown
  /**
   * Runs after the rollback, even if the try failed, is still running or never ran. It is retried
   * until it succeeds.
   */
  readonly cancel: (context: Context, step: TccStep) => unknown
  /**
   * If true, SQL barriers record new branches in `tcc_fence_log`, like Java's `useTCCFence`.
   * Default false.
   */
  readonly fence?: boolean
  /**
   * If true, the action also serves branches that its callers have registered; see
   * {@link TccAction.tryFor}. Its name must then be unique among all applications. Default false.
   */
  readonly remote?: boolean
}

/** The result of {@link tcc}. */
export interface TccAction<Context, Result> {
  /** Registers a branch, runs the try and returns its result. */
  (context: Context): Promise<Result>
  /**
   * Runs the try in the handler of a Java method that has `@TwoPhaseBusinessAction`. Up to 2.0,
   * Seata registers the branch in the caller, and the try belongs to that branch. If `caller` names
   * no branch, as with Seata 2.1 and later, this function registers one.
   *
   * @param caller the method's `BusinessActionContext` argument.
   * @param context must consist of the parameters that have `@BusinessActionContextParameter`,
   *   because confirm and cancel receive what the caller has registered.
   */
  tryFor(caller: BusinessActionContext | null, context: Context): Promise<Result>
}

const phases = ['try', 'confirm', 'cancel'] as const
const definitionNames = {
  name: true,
  try: true,
  confirm: true,
  cancel: true,
  fence: true,
  remote: true,
}
/** The fields that Seata stores among the parameters of an action. */
const seataFieldPattern = /^(?:sys::.*|action-start-time|host-name|actionName|useTCCFence)$/

type ActionContext = Readonly<Record<string, unknown>>

/**
 * Defines an action that reserves now, and is confirmed or cancelled when its global transaction
 * ends. Any process of the application may be called for that, so define the action when the
 * process starts.
 *
 * ```ts
 * const once = barrier(pool)
 * const book = tcc(tx, {
 *   name: 'seat',
 *   try: ({ seat }: { seat: string }, step) => once(step, (db) => db.query(hold, [seat])),
 *   confirm: ({ seat }, step) => once(step, (db) => db.query(sell, [seat])),
 *   cancel: ({ seat }, step) => once(step, (db) => db.query(free, [seat])),
 * })
 * await tx.run({ name: 'trip' }, () => book({ seat: '12A' }))
 * ```
 *
 * Use one barrier per data source; a step may call it once per step name. An external service needs
 * no barrier: send it `step.id` and `step.idempotencyKey`.
 *
 * @returns a function that runs the try and returns its result. The context must be plain JSON (no
 *   Date, bigint, Map or private field) of at most 7 MiB, or 60,000 characters with Seata. The function rejects
 *   with the try's error, SETTEE_TX_PROPAGATION outside a transaction, SETTEE_TX_BRANCH_REFUSED
 *   (also if the try has returned `false`),
 *   SETTEE_TX_BRANCH_UNCONFIRMED, SETTEE_TX_STORE_FAILED, or SETTEE_TX_BAD_OPTION for a bad context.
 * @throws SETTEE_TX_BAD_OPTION, also when the name is in use.
 */
export function tcc<Context extends object, Result = unknown>(
  host: TransactionHost,
  definition: TccDefinition<Context, Result>,
): TccAction<Context, Result> {
  checkOptionNames('tcc()', definition, definitionNames, badOption)
  const { name, fence = false } = definition
  if (typeof name !== 'string' || phases.some((phase) => typeof definition[phase] !== 'function')) {
    throw badOption(
      `tcc() needs a name and the functions try, confirm and cancel; "${name}" lacks one of them`,
    )
  }
  const action = { definition, barriers: new TryBarriers(definition) }
  const join = defineBranch<ActionContext>(host, {
    name,
    confirm: (fields, branch) => runStep(action, 'confirm', fields, branch),
    cancel: (fields, branch) => runStep(action, 'cancel', fields, branch),
  })

  const runTry = (fields: ActionContext, branch: BranchKey): Promise<Result> =>
    runWithXid(undefined, () => runStep(action, 'try', fields, branch) as Promise<Result>)
  const registerAndTry = (context: Context): Promise<Result> => {
    const fields = { useTCCFence: fence, ...action.barriers.field }
    return runInNewBranch(host, { name, context, fields, join }, runTry)
  }

  async function tryFor(caller: BusinessActionContext | null, context: Context): Promise<Result> {
    if ((caller?.branchId ?? null) === null) {
      return runWithXid(currentContext().xid, () => registerAndTry(context))
    }
    const parameters = copyParameters(name, context)
    const { branch, seataFields } = readCallersBranch(definition, caller!, parameters)
    return checkTryResult(name, await runTry({ ...parameters, ...seataFields }, branch))
  }

  const work = `the try of "${name}"`
  return Object.assign((context: Context) => trackWork(work, registerAndTry(context)), {
    tryFor: (caller: BusinessActionContext | null, context: Context) =>
      trackWork(work, tryFor(caller, context)),
  })
}

/** The branch of a try that is about to run. */
interface NewBranch {
  readonly name: string
  readonly context: object
  /** Seata's fields, other than the action's name and start time. */
  readonly fields: ActionContext
  readonly join: (fields: ActionContext, options: JoinOptions) => Promise<BranchKey>
}

/** Registers a branch, runs its try, and allows the commit if the try has succeeded. */
export async function runInNewBranch<Result>(
  { resources }: TransactionHost,
  { name, context, fields: seataFields, join }: NewBranch,
  runTry: (fields: ActionContext, branch: BranchKey) => Result | PromiseLike<Result>,
): Promise<Result> {
  const markSucceeded = resources.holdCommit?.(currentContext().xid, `the try of "${name}"`)
  const fields = {
    ...copyParameters(name, context),
    actionName: name,
    ...seataFields,
    'action-start-time': Math.floor(resources.clock.now()),
  }
  const branch = await join(fields, { reportsPhaseOne: markSucceeded === undefined })
  const result = checkTryResult(name, await runTry(structuredClone(fields), branch))
  const report = {
    ...branch,
    ...trySucceeded,
    resourceId: name,
    actionContext: fields,
    isUnchanged: true,
  }
  if (markSucceeded !== undefined) markSucceeded()
  else await resources.port.reportBranch(branch.xid, report)
  return result
}

/** Seata's samples return false from a try that has reserved nothing. */
function checkTryResult<Result>(name: string, result: Result): Result {
  if (result !== false) return result
  throw txError(
    'SETTEE_TX_BRANCH_REFUSED',
    `the try of "${name}" has returned false, so its transaction rolls back; if false is an ordinary result, return it inside an object`,
  )
}

/** Removes Seata's own fields from a stored context. */
export function selectParameters<Context>(fields: ActionContext): Context {
  const parameters = Object.entries(fields).filter(([key]) => !seataFieldPattern.test(key))
  return Object.fromEntries(parameters) as Context
}

const trySucceeded = { branchType: BranchType.TCC, status: BranchStatus.PhaseOne_Done }

/** Returns a copy, so that the caller cannot change what confirm and cancel receive. */
function copyParameters(name: string, context: object): ActionContext {
  checkContext(name, context, false)
  const json = JSON.stringify(context) as string | undefined
  if (json?.[0] !== '{') throw badOption(`the context of "${name}" must be an object`)
  const parameters = JSON.parse(json) as ActionContext
  const reservedField = Object.keys(parameters).find((key) => seataFieldPattern.test(key))
  if (reservedField === undefined) return parameters
  throw badOption(
    `the context of "${name}" has the field "${reservedField}", which Seata reserves; rename it`,
  )
}

async function runStep<Context>(
  { definition, barriers }: { definition: TccDefinition<Context, unknown>; barriers: TryBarriers },
  phase: (typeof phases)[number],
  fields: ActionContext,
  { xid, branchId }: BranchKey,
): Promise<unknown> {
  const actionName = definition.name
  // The stored context selects the table, because the definition may have changed since the try.
  const fence = fields['useTCCFence'] === true ? { xid, branchId, actionName } : undefined
  // A remote action also gets branches that Java has registered and this application has tried.
  const hasTriedInJava = 'sys::prepare' in fields && definition.remote !== true
  const tracker = new BarrierCallTracker()
  const stepNames: string[] = []
  let lastCall: Promise<unknown> | undefined
  const interceptor: BarrierInterceptor = (source, canFence, runCall, stepName) => {
    const run = async (): Promise<boolean> => {
      stepNames.push(stepName ?? '')
      if (!hasTriedInJava || (fence && canFence))
        return runCall(fence, () => barriers.checkEmptyRollback(fields, stepName ?? ''))
      // Without this error, the cancel would be mistaken for an empty rollback.
      throw badOption(
        `a Java client ran the try of "${actionName}" and left no record in this store; set ` +
          'useTCCFence with a SQL database, or use step.idempotencyKey as the key. If Java only ' +
          'registered the branch and this application runs the try, set `remote: true`',
      )
    }
    const barrierCall = tracker.pass(`the ${phase} of "${actionName}"`, source, run, stepName)
    // A repeated try that returns the result of its barrier must not count as refused.
    lastCall = phase === 'try' ? barrierCall.then((didWork) => didWork || undefined) : barrierCall
    lastCall.catch(() => {})
    return lastCall as Promise<boolean>
  }
  const id = `${xid}:${branchId}`
  const step = {
    xid,
    branchId,
    id,
    idempotencyKey: `${id}:${phase}`,
    confirms: phase === 'confirm' ? `${id}:try` : undefined,
    undoes: phase === 'cancel' ? `${id}:try` : undefined,
    [interceptBarrier]: interceptor,
  }
  const returned = runWithContext({ ...currentContext(), [currentWork]: step }, () =>
    definition[phase](selectParameters<Context>(fields), step),
  )
  const result = await returned
  // Wait for all barrier calls, including calls that the function did not await or whose error it
  // caught.
  await tracker.settle()
  if (phase !== 'try') return result
  barriers.noteTry(stepNames)
  return lastCall !== undefined && returned === lastCall ? true : result
}
