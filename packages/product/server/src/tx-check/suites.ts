/** Runs the trials of each mode in a scratch schema, with a coordinator in this process. */
import { createMemoryJournal } from '@settee/journal/internal'
import { currentContext, isSetteeError, messageOf, type Logger } from '@settee/kit/internal'
import { createTx } from '@settee/tx/internal/client'
import type { Resource } from '@settee/tx/internal/resource'
import { createTxServer } from '@settee/tx/internal/server'
import type { Mode, Scratch, Send } from './scratch.ts'
import {
  createTables,
  runTrial,
  listTrials,
  type TrialContext,
  type Tables,
  type Trial,
} from './trials.ts'

export interface SuiteOptions {
  readonly modes: readonly Mode[]
  /** Receives each line of the report: a label such as `FAIL`, and a message. */
  readonly report: (label: string, message: string) => void
  /** Stops the check after the current trial. */
  readonly signal: AbortSignal
}

type ExpectedChanges = ReadonlyMap<Trial, string>

const ignore = (): void => {}
/** Logs nothing: driver errors might contain the URL, and the report has everything relevant. */
const log: Logger = {
  debug: ignore,
  info: ignore,
  warn: ignore,
  error: ignore,
  component: () => log,
}
/** The trials of a mode stop after this many failures. */
const maxFailures = 10
const simpleChange = [{ text: 'UPDATE account SET money = 0 WHERE id = 1' }]

/** @returns the modes that work. */
export async function runSuites(scratch: Scratch, options: SuiteOptions): Promise<readonly Mode[]> {
  const sendPlain = scratch.open()
  const tables = await createTables(scratch, sendPlain)
  const expected = await recordExpectedChanges(
    listTrials(scratch.dialect).filter(({ statements }) =>
      statements.every((one) => scratch.canRun?.(one) ?? true),
    ),
    { tables, bare: sendPlain },
    options,
  )
  const workingModes: Mode[] = []
  for (const mode of options.modes) {
    try {
      await withMode(scratch, mode, async (connection, resource) => {
        const context = { ...connection, tables }
        // Run one simple change first, so that a problem that breaks every trial is reported once.
        await tables.recordChanges({ statements: simpleChange }, () =>
          mode === 'XA'
            ? checkRecovery(context, resource)
            : context.tx.run({ name: 'first' }, () => context.send(simpleChange)),
        )
        if (await checkForms(context, mode, expected, options)) workingModes.push(mode)
      })
    } catch (error) {
      options.signal.throwIfAborted()
      options.report('FAIL', `${mode}: ${messageOf(error)}`)
    }
  }
  return workingModes
}

async function recordExpectedChanges(
  trials: readonly Trial[],
  { tables, bare: sendPlain }: { readonly tables: Tables; readonly bare: Send },
  { report, signal }: SuiteOptions,
): Promise<ExpectedChanges> {
  const expected = new Map<Trial, string>()
  const unsupportedNames = [...tables.missing]
  for (const trial of trials) {
    signal.throwIfAborted()
    try {
      expected.set(trial, await tables.recordChanges(trial, () => sendPlain(trial.statements)))
    } catch (error) {
      // If more than a quarter of the forms fail, the cause is the privileges or the connection,
      // because no SQL dialect differs that much.
      if (unsupportedNames.push(trial.name) > trials.length / 4) throw error
    }
  }
  if (unsupportedNames.length > 0)
    report(
      'untried',
      `not supported by this server or user even without Settee: ${unsupportedNames.join('; ')}`,
    )
  return expected
}

async function withMode(
  scratch: Scratch,
  mode: Mode,
  work: (connection: Omit<TrialContext, 'tables'>, resource: Resource) => Promise<void>,
): Promise<void> {
  const server = createTxServer({
    port: 0,
    phaseTwo: { cleanUpPeriodMs: 0 },
    journal: createMemoryJournal(),
    onFailed: ignore,
    log,
  })
  await server.start()
  const tx = createTx({ applicationId: 'check', address: server.address, log })
  let resource: Resource | undefined
  try {
    const add = (one: Resource): void => tx.resources.add((resource = one))
    const send = scratch.open({ mode, tx: { resources: { ...tx.resources, add } } })
    await work({ tx, send }, resource!)
  } finally {
    // Roll back the remaining branches, because a branch that is still prepared would keep the
    // schema from being removed.
    for (const { xid, branches } of mode === 'XA' ? server.state.transactions.values() : []) {
      for (const { branchId } of branches)
        await resource?.rollbackBranch(xid, branchId).catch(ignore)
    }
    await tx.close()
    await server.stop()
  }
}

async function checkForms(
  context: TrialContext,
  mode: Mode,
  expected: ExpectedChanges,
  { report, signal }: SuiteOptions,
): Promise<boolean> {
  const counts = { right: 0, refused: 0, failed: 0 }
  for (const [trial, changes] of expected) {
    signal.throwIfAborted()
    try {
      const refusal = await runTrial(context, trial, changes)
      counts[refusal === undefined ? 'right' : 'refused']++
      if (refusal !== undefined && !trial.isRefusedByAt)
        report('refused', `${mode}, ${trial.name}: ${refusal}`)
    } catch (error) {
      report(
        'FAIL',
        `${mode}, ${trial.name}: ${messageOf(error)}. Keep this form out of ${mode} branches, and report it`,
      )
      if (++counts.failed === maxFailures) break
    }
  }
  const { right, refused, failed } = counts
  report(
    failed === 0 ? 'ok' : 'FAIL',
    `${mode}: ${right} forms commit and roll back exactly, ${refused} are refused, ${failed} fail`,
  )
  return failed === 0
}

/**
 * Tests what recovery needs after a crash: a prepared branch can be found, and its commit leaves a
 * proof row.
 */
async function checkRecovery({ tx, send }: TrialContext, resource: Resource): Promise<void> {
  const { xid, branchId } = await tx.run({ name: 'recovery' }, async () => {
    await send(simpleChange)
    const preparedBranches = await resource.findUndoLogs!(0, Infinity).catch((cause: unknown) => {
      const advice = 'in MySQL, GRANT XA_RECOVER_ADMIN ON *.* TO …'
      throw new Error(`prepared branches cannot be listed: ${messageOf(cause)}; ${advice}`, {
        cause,
      })
    })
    const ownBranch = preparedBranches.find((one) => one.xid === currentContext().xid)
    if (ownBranch !== undefined) return ownBranch
    throw new Error(
      'other connections do not find a prepared branch; connect to the primary itself',
    )
  })
  await resource.commitBranch(xid, branchId)
  const rollbackResult: unknown = await resource
    .rollbackBranch(xid, branchId)
    .catch((error: unknown) => error)
  if (isSetteeError(rollbackResult, 'SETTEE_TX_HEURISTIC')) return
  throw new Error('the proof of a commit is not found; connect to the primary itself')
}
