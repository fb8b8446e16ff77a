/**
 * Runs a schema change shard by shard. Its progress is recorded, so that the same statement
 * completes it after an error or a crash, and takes effect once on each shard.
 */
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { codeOfChange } from '../core/plan-schema.ts'
import { awaitStatement, findInvalidIndexes, readFingerprint } from '../shards/schema-probe.ts'
import type { EngineContext } from './engine-context.ts'
import { runQuery, type HeldLink } from './links.ts'
import { changeRowOf, pendingError, type PendingChange, type Step } from './pending-changes.ts'
import type { HeldConnection, Reader } from './ports.ts'
import { completedReader } from './read-shards.ts'
import type { AnyCall, SessionContext } from './session-context.ts'
import { writeShards } from './write-shards.ts'

/** Runs the statement on one shard, outside a transaction. */
export function runOnShard(
  session: SessionContext,
  shard: number,
  call: AnyCall,
): Promise<Reader<unknown>> {
  return writeShards([{ shard, sql: call }], {
    engine: session.engine,
    form: call.form,
    isBroadcast: true,
    onUndoFailed: undefined,
    acquire: async () => (session.lastLink = await session.links.primary(shard)),
  })
}

/** @param lock holds the locks on the change's names. */
export async function runSteps(
  session: SessionContext,
  change: PendingChange,
  call: AnyCall,
  lock: HeldConnection,
): Promise<Reader<unknown>> {
  const { engine, links } = session
  const row = changeRowOf(engine, change.text)
  const save = async (name: string, step: Step): Promise<void> => {
    change.steps[name] = step
    // Fails if the locks were lost with their connection.
    await lock.run('SELECT 1')
    await engine.state.table.write(row, JSON.stringify(change))
  }
  const isResumed = Object.keys(change.steps).length > 0
  const command = /[a-z]+/.exec(codeOfChange(change.text))![0].toUpperCase()
  let reader = completedReader({ command, count: engine.dialect.name === 'mysql' ? 0 : undefined })
  for (const name of change.shards) {
    const shard = engine.rules.shards.indexOf(name)
    const heldLink = await links.primary(shard)
    const step = await prepareStep(engine, heldLink, change, name, isResumed)
    const isFirst = Object.keys(change.steps).length === 0
    if (step.after === undefined) {
      await save(name, { ...step, runner: await readRunner(engine, heldLink) })
      if (isFirst) await engine.state.publish()
      reader = await runOnShard(session, shard, call).catch(async (cause: unknown) => {
        const hasFailed = !heldLink.link.isClosed && !isSetteeError(cause) && !isFatal(cause)
        if (hasFailed && Object.keys(change.steps).length === 1) {
          await engine.state.table.delete(row)
          throw cause
        }
        if (hasFailed) await save(name, step)
        throw await pendingError(
          engine,
          change,
          `the shard "${name}" failed: ${messageOf(cause)}`,
          cause,
        )
      })
    }
    const after =
      step.after ?? (await readFingerprint(engine.dialect.name, heldLink.server, change))
    await save(name, { before: step.before, after })
  }
  await engine.state.table.delete(row)
  return reader
}

/** An error with which the server ends the connection does not say whether the statement took effect. */
function isFatal(error: unknown): boolean {
  const { severity, fatal, errno } = Object(error) as Record<string, unknown>
  return severity === 'FATAL' || fatal === true || errno === 1053 || errno === 1927
}

async function readRunner({ dialect }: EngineContext, heldLink: HeldLink): Promise<string> {
  return dialect.name === 'mysql'
    ? (await runQuery(heldLink, 'SELECT CONNECTION_ID()'))[0]![0]!
    : ''
}

/** Returns a step with `after` if the shard already has the change. */
async function prepareStep(
  engine: EngineContext,
  heldLink: HeldLink,
  change: PendingChange,
  name: string,
  isResumed: boolean,
): Promise<Step> {
  const previous = change.steps[name]
  const { server } = heldLink
  const dialect = engine.dialect.name
  if (previous?.runner !== undefined)
    await awaitStatement(dialect, server, change.text, previous.runner)
  const buildsIndex =
    dialect === 'postgres' && /^\s*create\b.*\bconcurrently\b/s.test(codeOfChange(change.text))
  const found = buildsIndex ? await findInvalidIndexes(server, change) : []
  const { invalidIndexes = found } = previous ?? {}
  for (const index of found.filter((one) => !invalidIndexes.includes(one)))
    await runQuery(heldLink, `DROP INDEX CONCURRENTLY ${index}`)
  const current = await readFingerprint(dialect, server, change)
  if (!isResumed) return { before: current, invalidIndexes }
  const { before = '', after, runner } = previous ?? {}
  const hasChange =
    after === undefined
      ? matchesChangedShard(change, current) || (runner !== undefined && current !== before)
      : after === before || current !== before
  if (!hasChange && runner !== undefined && /^\s*rename\b.*,.*,/s.test(codeOfChange(change.text))) {
    const problem = `it is unknown whether ${server.name} has exchanged tables with equal definitions`
    throw await pendingError(engine, change, problem)
  }
  return hasChange ? { before, after: current } : { before: current, invalidIndexes }
}

/** True, for example, if an operator has run the statement directly on the shard. */
function matchesChangedShard({ steps }: PendingChange, fingerprint: string): boolean {
  return Object.values(steps).some(({ before, after }) => after === fingerprint && after !== before)
}
