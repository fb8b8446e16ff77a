/**
 * Branches whose phase two is a function of the application. On the wire they are Seata's TCC
 * branches, and their context is its `actionContext`. Based on Seata's TCCResourceManager.
 */
import { checkOptionNames, currentContext, trackWork } from '@settee/kit/internal'
import type { Long } from '@settee/wire/internal'
import { badOption, txError } from '../errors.ts'
import { BranchStatus, BranchType } from '../protocol/status.ts'
import { checkContext } from './context-check.ts'
import type { InternalRegistration, InternalResourceHost, TransactionHost } from './resource.ts'

/** Identifies the branch; the same in every retry. */
export interface BranchKey {
  readonly xid: string
  readonly branchId: Long
}

/** The argument of {@link defineBranch}. Both functions are retried until they succeed. */
export interface BranchDefinition<Context> {
  /** The resource id: unique within the application, without commas. */
  readonly name: string
  /** Called at least once after the commit, in the order in which the branches joined. */
  readonly confirm: (context: Context, branch: BranchKey) => unknown
  /**
   * Called at least once after the rollback, in reverse order (Seata 2.0.0 uses the forward order).
   * Default: none.
   */
  readonly cancel?: (context: Context, branch: BranchKey) => unknown
}

/** Options for joining a transaction. */
export interface JoinOptions {
  /** A description of the branch's work, shown to operators. */
  readonly summary?: string
  /**
   * Branches with the same key, from any application, are confirmed in the order in which their
   * transactions committed. Seata's coordinator ignores it.
   */
  readonly orderKey?: string | undefined
  /**
   * Names a dependency of the confirm that can fail independently of others, such as a topic; up to
   * 200 characters. Each lane has its own circuit breaker, and refuses new branches while 25,000
   * committed branches are waiting for their confirm. Seata's coordinator ignores the lane.
   */
  readonly lane?: string
  /**
   * The right that the confirm will need. Settee's coordinator refuses the branch with
   * SETTEE_ACCESS_DENIED if this service lacks it. Default none.
   */
  readonly requiredRight?: readonly [action: 'send' | 'enqueue', resource: string] | undefined
  /**
   * If true, a commit becomes a rollback unless the branch has reported PhaseOne_Done. Seata's
   * coordinator ignores it. Default false.
   */
  readonly reportsPhaseOne?: boolean
}

const definitionNames = { name: true, confirm: true, cancel: true }
const joinNames = {
  summary: true,
  orderKey: true,
  lane: true,
  requiredRight: true,
  reportsPhaseOne: true,
}

/**
 * Defines work that follows the outcome of a global transaction even if processes crash. The
 * coordinator stores the context and calls any process of the same application, so define the
 * branch when the process starts.
 *
 * ```ts
 * const evict = defineBranch<{ sku: string }>(tx, { name: 'evict', confirm: ({ sku }) => cache.del(sku) })
 * await tx.run({ name: 'reprice' }, async () => { await reprice(sku); await evict({ sku }) })
 * ```
 *
 * @returns a function that joins the running transaction with a context, which is sent as JSON of
 *   at most 7 MiB, or about 60,000 characters with Seata's coordinator. It rejects with
 *   SETTEE_TX_BAD_OPTION if JSON would lose data, SETTEE_TX_PROPAGATION outside a transaction,
 *   SETTEE_TX_BRANCH_REFUSED (also if the context is too large), SETTEE_TX_STORE_FAILED (also while
 *   large contexts fill the coordinator's budget), and SETTEE_TX_BRANCH_UNCONFIRMED. After the last
 *   of these the branch may exist, so let the transaction roll back.
 * @throws SETTEE_TX_BAD_OPTION when the name is in use.
 */
export function defineBranch<Context extends object>(
  { resources }: TransactionHost,
  definition: BranchDefinition<Context>,
): (context: Context, options?: JoinOptions) => Promise<BranchKey> {
  checkOptionNames('defineBranch()', definition, definitionNames, badOption)
  const { name: resourceId, confirm, cancel } = definition
  // Check now: in phase two, this error would be retried forever.
  if (typeof confirm !== 'function' || typeof (cancel ?? confirm) !== 'function') {
    throw badOption(`confirm and cancel of the branch "${resourceId}" must be functions`)
  }
  const hasCancel = cancel !== undefined
  const branchType = BranchType.TCC
  const parseContext = (applicationData = ''): Context =>
    (parseLossless(applicationData) as { actionContext: Context }).actionContext
  resources.add({
    resourceId,
    branchType,
    async commitBranch(xid, branchId, applicationData) {
      await confirm(parseContext(applicationData), { xid, branchId })
      return BranchStatus.PhaseTwo_Committed
    },
    async rollbackBranch(xid, branchId, _choice, applicationData) {
      await cancel?.(parseContext(applicationData), { xid, branchId })
      return BranchStatus.PhaseTwo_Rollbacked
    },
    async deleteUndoLogs() {},
    async close() {},
  })
  const join = createJoin({ resources }, resourceId, hasCancel)
  return (context, options = {}) => trackWork(`the branch "${resourceId}"`, join(context, options))
}

/** Returns a function that registers a branch of the resource in the running transaction. */
export function createJoin(
  { resources }: TransactionHost,
  resourceId: string,
  hasCancel: boolean,
): (actionContext: object, options: JoinOptions) => Promise<BranchKey> {
  return async (actionContext, options) => {
    const branch = buildRegistration(resourceId, hasCancel, actionContext, options)
    return { xid: branch.xid, branchId: await resources.port.registerBranch(branch) }
  }
}

/**
 * Like {@link createJoin}, for a branch that has no cancel and need not know its id. In the process
 * of `tx.run`, the branch is registered together with the commit if the coordinator allows that.
 * The caller must not change the context afterwards.
 */
export function createCarriedJoin(
  { resources }: TransactionHost,
  resourceId: string,
): (actionContext: object, options: JoinOptions) => Promise<void> {
  return async (actionContext, options) => {
    const branch = buildRegistration(resourceId, false, actionContext, options)
    const isHeld = (resources as InternalResourceHost).holdBranch?.(branch)
    if (isHeld === undefined || !(await isHeld)) await resources.port.registerBranch(branch)
  }
}

function buildRegistration(
  resourceId: string,
  hasCancel: boolean,
  actionContext: object,
  options: JoinOptions,
): InternalRegistration {
  checkOptionNames(resourceId, options, joinNames, badOption)
  checkContext(resourceId, actionContext, true)
  const { summary: statement = '', ...branchOptions } = options
  const { xid } = currentContext()
  if (xid === undefined) {
    throw txError('SETTEE_TX_PROPAGATION', `"${resourceId}" is a branch; call it inside tx.run`)
  }
  return {
    xid,
    branchType: BranchType.TCC,
    resourceId,
    actionContext,
    statement,
    ...branchOptions,
    hasCancel,
    ...noLocks,
  }
}

/** Parses JSON, but returns a Java long or BigDecimal as a string if a number would round it. */
function parseLossless(json: string): unknown {
  if (!/[:,[]\s*-?[\d.]{16}/.test(json)) return JSON.parse(json)
  const digitsOf = (text: string): string =>
    text.replaceAll(/e.*|\D/gi, '').replaceAll(/^0+|0+$/g, '')
  return JSON.parse(json, (_, value: unknown, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' && digitsOf(source) !== digitsOf(`${value}`) ? source : value,
  )
}

const noLocks = { lockKeys: '', lockWaitMs: 0, holdsRowLocks: false }
