/** A change of the schema: in one global transaction where the database can, else shard by shard. */
import { messageOf } from '@settee/kit'
import type { Outline, SchemaChange } from '../core/outline.ts'
import { shardsOfSchemaChange } from '../core/plan-schema.ts'
import { dbproxyError, refuse } from '../errors.ts'
import { ask, type Held } from './links.ts'
import type { Reader } from './ports.ts'
import { write, type AnyCall, type AnyOutcome } from './run-plan.ts'
import type { SessionState } from './session.ts'
import { writeShards } from './write-shards.ts'

export async function changeSchema(
  session: SessionState,
  change: SchemaChange,
  outline: Outline,
  call: AnyCall,
): Promise<AnyOutcome> {
  const { engine } = session
  const { isTemporary, targets, object } = change
  const moving = [...targets, ...outline.tables].find(({ name }) =>
    engine.rules.moving.includes(name),
  )
  if (moving !== undefined) {
    throw refuse(moving.start, `${moving.name} is being moved`, 'finish the move first')
  }
  const having = object === undefined ? [] : await shardsHaving(session, object)
  const shards =
    having.length > 0 ? having : shardsOfSchemaChange(change, outline, session.contextOf('to'))
  if (engine.dialect.name === 'mysql' && !isTemporary) await session.end(true)
  const { transaction } = session
  // The proof of a global transaction cannot go into a table that it has yet to make.
  const isAtomic = change.isAtomic && engine.tx !== undefined && !/settee_barrier/.test(call.text)
  try {
    if (transaction === undefined && !(isAtomic && shards.length > 1)) {
      return await changeEach(session, shards, call)
    }
    if (transaction !== undefined && engine.dialect.name === 'postgres') {
      transaction.hasChangedSchema = true
      transaction.definitions = undefined
    }
    const parts = shards.map((shard) => ({ shard, sql: call }))
    return await write(session, { kind: 'write', parts, isCopy: true }, call)
  } finally {
    if (isTemporary) session.pin()
    else if (transaction === undefined) engine.catalog.forget()
  }
}

async function changeEach(
  session: SessionState,
  shards: readonly number[],
  call: AnyCall,
): Promise<AnyOutcome> {
  const { engine, links } = session
  const acquire = async (shard: number): Promise<Held> =>
    (session.last = await links.primary(shard))
  const writes = { engine, form: call.form, isCopy: true, onUndoFailed: undefined, acquire }
  session.verdict = shards.length > 1 ? 'cross' : 'one'
  // One that is down is better found before the first has changed.
  for (const shard of shards) await acquire(shard)
  const done: string[] = []
  let reader: Reader<unknown> | undefined
  for (const shard of shards) {
    const name = engine.rules.shards[shard]!
    reader = await writeShards([{ shard, sql: call }], writes).catch((cause: unknown) => {
      if (done.length === 0) throw cause
      throw dbproxyError(
        'SETTEE_DBPROXY_SCHEMA_DIFFERS',
        `it is done on ${done.join(', ')}, but has failed on ${name}: ${messageOf(cause)}; ` +
          'mend that, and run it on the remaining shards themselves',
        { cause },
      )
    })
    done.push(name)
  }
  return { kind: 'read', reader: reader! }
}

async function shardsHaving({ engine, links }: SessionState, object: string): Promise<number[]> {
  const having: number[] = []
  for (const shard of engine.shards.keys()) {
    const rows = await ask(await links.primary(shard), engine.dialect.existsSql(object))
    if (rows.length > 0) having.push(shard)
  }
  return having
}
