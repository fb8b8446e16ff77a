/** The statements of one call of the application, and how each of them is run. */
import { inDriver } from '@settee/drivers/internal'
import type {
  BoundValue,
  InternalStatement,
  MysqlSession,
  RawResult,
  SessionState,
  StatementCall,
  StatementResult,
} from '@settee/drivers/internal/mysql'
import { runInOneRoundTrip } from './compound-statement.ts'
import type { ChangePlan, Plan } from './plan.ts'
import { bindText, type Fragment } from './sql-fragment.ts'

export interface CallContext {
  readonly call: StatementCall
  readonly state: SessionState
  readonly xid: string
}

/** One statement of a call, or one row of its batch. */
export interface Step {
  readonly plan: Plan
  readonly values: readonly BoundValue[]
  /** True if this is the call's only statement, so that the driver can run the call unchanged. */
  readonly isWhole: boolean
  /** True if its result is appended to the results of earlier steps. */
  readonly isAppended: boolean
}

export function isChangePlan(plan: Plan): plan is ChangePlan {
  return plan.kind !== 'PASS' && plan.kind !== 'TRANSACTION' && plan.kind !== 'AUTOCOMMIT'
}

export function runStep(
  { call }: { readonly call: StatementCall },
  { plan, values, isWhole, isAppended }: Step,
  fragment: Fragment,
): Promise<StatementResult> {
  if (isWhole && fragment === plan.text) return inDriver(() => call.run())
  const text = bindText(fragment, values)
  return inDriver(() => call.run(text, { isAppended }))
}

/** The application's statement, with the internal statements around it. */
export interface Surrounded {
  readonly before: readonly InternalStatement[]
  readonly fragment: Fragment
  readonly after: readonly InternalStatement[]
  /** Called if the application's statement has succeeded, even if a later one fails. */
  readonly onRun?: () => void
}

export interface StepResult extends StatementResult {
  /** The rows of the internal statements that followed; undefined if they were not run. */
  readonly answers?: RawResult['answers']
}

/** Runs all statements in one round trip if the driver allows it, and otherwise in three. */
export async function runSurrounded(
  context: CallContext,
  session: MysqlSession,
  step: Step,
  { before, fragment, after, onRun }: Surrounded,
): Promise<StepResult> {
  const { call, state } = context
  const { batcher } = session
  const mayJoin =
    batcher && before.length + after.length > 0 && step.isWhole && !mayReturnRows(step.plan, call)
  const own = mayJoin && call.forBatch?.(bindText(fragment, step.values), state)
  if (own && (await batcher.canJoin())) {
    const onSuccess = (driverResult: unknown): void => {
      own.onSuccess!(driverResult)
      onRun?.()
    }
    const results = await batcher.run([...before, { ...own, onSuccess }, ...after])
    const answers = results.slice(before.length).flatMap((one) => one.answers)
    return { ...results[before.length]!, answers }
  }
  if (before.length > 0) await runInOneRoundTrip(session, before)
  const result = await runStep(context, step, fragment)
  onRun?.()
  const answers = after.length === 0 ? [] : (await runInOneRoundTrip(session, after)).answers
  return { ...result, answers }
}

function mayReturnRows({ kind }: Plan, { sql }: StatementCall): boolean {
  return (kind !== 'UPDATE' && kind !== 'INSERT') || /returning/i.test(sql)
}

export function stepsOf(call: StatementCall, plans: readonly Plan[]): readonly Step[] {
  // The adapter has already converted dates and objects to the text that the driver would send.
  const rows = (call.batch ?? [call.values]) as readonly (readonly BoundValue[])[]
  const isWhole = plans.length === 1 && call.batch === undefined
  const steps: Step[] = []
  for (const values of rows) {
    for (const plan of plans) steps.push({ plan, values, isWhole, isAppended: steps.length > 0 })
  }
  return steps
}
