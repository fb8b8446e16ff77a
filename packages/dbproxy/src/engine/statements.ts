/** The long way of a statement: parse it, ask the catalog, plan, and run the plan. */
import { isSetteeError, messageOf } from '@settee/kit'
import { compose, replace, type Sql } from '../core/compose.ts'
import { tableOf, type Context, type TableFacts } from '../core/context.ts'
import type { Table } from '../core/layout.ts'
import { liftLiterals } from '../core/lift-literals.ts'
import type { ReadOperand } from '../core/narrow.ts'
import type { Outline, SchemaChange } from '../core/outline.ts'
import type { WritePlan } from '../core/plan-insert.ts'
import {
  checkHidden,
  findRuled,
  isAtHome,
  shardsOfSchemaChange,
  wordsIn,
} from '../core/plan-schema.ts'
import { planStatement, type Plan } from '../core/plan.ts'
import { anyShard, findShard, routeStatement } from '../core/routing.ts'
import { dbproxyError, refuse } from '../errors.ts'
import type { Parsed } from './dialect.ts'
import { ask, type Held } from './links.ts'
import type { Finding } from './options.ts'
import type { Side } from './parts.ts'
import type { Call, Reader } from './ports.ts'
import { readGathered, readStream } from './read-shards.ts'
import type { AnyOutcome, SessionState } from './session.ts'
import { readOperand, type Traits } from './shortcuts.ts'
import { writeShards } from './write-shards.ts'

const reading = { isWrite: false, isPlainRead: false }
const writing = { isWrite: true, isPlainRead: false }

export class Statements {
  readonly #session: SessionState
  /** Of the statement that runs. */
  #verdict: Finding['verdict'] | undefined

  constructor(session: SessionState) {
    this.#session = session
  }

  async run(call: Call<unknown>): Promise<AnyOutcome> {
    const { onStatement } = this.#session.engine
    if (onStatement === undefined) return this.#run(call)
    let reason: string | undefined
    this.#verdict = undefined
    try {
      return await this.#run(call)
    } catch (error) {
      if (isSetteeError(error) && /^SETTEE_(?:SQL|DBPROXY_REFUSED)/.test(error.code)) {
        this.#verdict = 'refused'
        reason = error.message
      }
      throw error
    } finally {
      const verdict = this.#verdict
      if (verdict !== undefined)
        onStatement({ text: this.#blank(call.text), verdict, ...(reason && { reason }) })
    }
  }

  #blank(text: string): string {
    const shape = liftLiterals(text, this.#session.engine.dialect.name)?.shape.replaceAll(
      /\?['0]/g,
      '?',
    )
    return (
      shape ?? text.slice(0, 4096).replaceAll(/'(?:[^'\\]|\\.|'')*'?|(?<![\w$])\d[\d.]*/gs, '?')
    )
  }

  /** Parameters are typed by any shard that has the tables; one in the transaction sees those that it has made. */
  async shardToDescribe(text: string): Promise<number> {
    const { engine, transaction, isElsewhere } = this.#session
    const layout = engine.rules[engine.watch?.side(true) ?? 'to']!
    const tables = [...wordsIn(text)].flatMap(({ name }) => layout.get(name) ?? [])
    const shards = tables.find(({ kind }) => kind !== 'everywhere')?.shards ?? [0]
    const member = transaction?.members.find(({ shard }) => shards.includes(shard))
    return isElsewhere ? 0 : shards.includes(0) ? 0 : (member?.shard ?? shards[0]!)
  }

  async #run(call: Call<unknown>): Promise<AnyOutcome> {
    const session = this.#session
    const { shortcuts } = session.engine
    const found = session.isElsewhere ? undefined : shortcuts.find(call.text)
    const shard = found && shortcuts.shardOf(found, call.values, session.door)
    if (found !== undefined && shard !== undefined) {
      session.checkUsable()
      if (!found.isMoving || (await this.#side()) === found.side)
        return this.#pass(shard, found, call)
    }
    const parsed: Parsed = found?.outline
      ? { kind: 'one', outline: found.outline }
      : await this.#parse(call.text)
    if (parsed.kind === 'many') return parsed
    const body = parsed.kind === 'one' ? parsed.outline.body : undefined
    if (body?.kind === 'control') return session.control(body, call.text)
    session.checkUsable()
    await session.engine.catalog.load()
    if (parsed.kind === 'unreadable') return this.#runOther(call, parsed.error)
    return this.#dispatch(parsed.outline, call)
  }

  async #parse(text: string): Promise<Parsed> {
    const session = this.#session
    const { dialect } = session.engine
    const matters = dialect.mode?.matters.test(text) === true
    if (matters && session.mode === undefined) {
      const held = await session.links.primary(session.nearest)
      session.mode = (await ask(held, dialect.mode!.sql))[0]![0]!
    }
    return session.engine.parse(text, matters ? session.mode! : '')
  }

  async #dispatch(outline: Outline, call: Call<unknown>): Promise<AnyOutcome> {
    const session = this.#session
    const { body } = outline
    if (body.kind === 'setting') {
      const isRepeatable = outline.tables.length === 0 && !this.#isVolatile(outline, 'set_config')
      if (isRepeatable) return session.set(body, outline, this.#inlined(call))
      if (!body.name.split(',').every((name) => name.startsWith('@'))) {
        throw refuse(
          0,
          'each shard could set another value',
          'select the value first, and write it',
        )
      }
      session.hasOwnVariables = true
      return this.#runOther(call)
    }
    if (
      body.kind === 'last' ||
      outline.calls.some(({ name }) => /^(?:row_count|found_rows)$/.test(name))
    ) {
      if (session.last !== undefined && outline.tables.length === 0)
        return { kind: 'pass', link: session.last.link }
      if (body.kind !== 'last' && session.engine.shards.length > 1) {
        throw refuse(
          0,
          'it asks about a statement that several shards have answered',
          'take the count from its answer',
        )
      }
    }
    if (body.kind === 'use') {
      const held = await session.links.primary(0)
      await ask(held, call.text)
      session.isElsewhere = body.schema !== session.engine.catalog.definitions.database
      held.isIrreplaceable ||= session.isElsewhere
      return { kind: 'pass', link: held.link }
    }
    if (body.kind === 'reset' && session.transaction === undefined) {
      const held = await session.links.primary(0)
      session.links.forgetSettings(held)
      return { kind: 'pass', link: held.link }
    }
    if (body.kind === 'report' || body.kind === 'last') {
      return this.#pass(
        await this.shardToDescribe(call.text),
        { ...reading, mayCount: false },
        call,
      )
    }
    const isAboutRows = body.kind === 'select' || body.kind === 'change' || body.kind === 'insert'
    if (session.isElsewhere || !(isAboutRows || body.kind === 'schema')) return this.#runOther(call)
    return this.#runRuled(outline, call, call)
  }

  /** What is not understood may run on the first shard, as long as it names nothing of the others. */
  async #runOther(call: Call<unknown>, unreadable?: Error): Promise<AnyOutcome> {
    const session = this.#session
    const { engine } = session
    const sides: Side[] = engine.rules.from === undefined ? ['to'] : ['to', 'from']
    const [ruled] = sides.flatMap((side) => findRuled(call.text, engine.contextOf(side)) ?? [])
    const { database = '' } = engine.catalog.definitions
    // The grammar of PostgreSQL is the server's own, which will refuse it too.
    const willFail = unreadable !== undefined && engine.dialect.name === 'postgres'
    const isBeside =
      session.isElsewhere && !call.text.toLowerCase().includes(database.toLowerCase())
    if (ruled !== undefined && !willFail && !isBeside) {
      const form =
        unreadable === undefined
          ? 'this kind of statement'
          : `a text that is not understood (${messageOf(unreadable)})`
      throw refuse(
        ruled.start,
        `${form} would see ${ruled.name} on one shard only`,
        'use SELECT, INSERT, UPDATE or DELETE',
      )
    }
    if (engine.dialect.name === 'mysql' && /^\s*(?:UN)?LOCK\s/i.test(call.text))
      await session.end(true)
    const outcome = await this.#pass(0, { ...writing, mayCount: true }, call)
    if (unreadable === undefined) this.#pin(call.text)
    return outcome
  }

  /** Marks the first shard's link if this may leave something in its session. */
  #pin(text: string): void {
    const lasting =
      /\b(?:LISTEN|PREPARE|LOCK|TEMP|TEMPORARY|HOLD|CALL|DO|\w*_lock|\w*_lock_shared|set_config)\b|@\w/i
    const held = this.#session.last
    if (held !== undefined && lasting.test(text)) held.isIrreplaceable = true
  }

  #isVolatile({ calls }: Outline, but?: string): boolean {
    const { dialect, catalog } = this.#session.engine
    return calls.some(
      ({ name }) =>
        name !== but &&
        (dialect.volatile.test(name) ||
          dialect.stateful.test(name) ||
          catalog.definitions.volatile.has(name)),
    )
  }

  #inlined(call: Call<unknown>): Call<unknown> {
    return call.inline === undefined || call.values.length === 0
      ? call
      : { text: call.inline(), values: [], form: call.form }
  }

  async #side(): Promise<Side> {
    const { engine, transaction } = this.#session
    let side = engine.watch!.side(transaction?.side !== undefined)
    for (; side === undefined; side = engine.watch!.side(transaction?.side !== undefined))
      await engine.watch!.wait(transaction?.side !== undefined)
    if (transaction === undefined) return side
    if ((transaction.side ??= transaction.sideAtBegin ?? side) === side) return side
    const sentence = 'tables of this transaction have moved to other shards meanwhile; run it again'
    throw dbproxyError('SETTEE_DBPROXY_MOVING', sentence)
  }

  /** @param given the client's own call, which alone can be passed; undefined when it means something else. */
  async #runRuled(
    outline: Outline,
    call: Call<unknown>,
    given: Call<unknown> | undefined,
  ): Promise<AnyOutcome> {
    const session = this.#session
    const { engine, door } = session
    const { body } = outline
    const isMoving = outline.tables.some(({ name }) => engine.rules.moving.includes(name))
    if (isMoving && !session.isAutocommit && session.transaction === undefined) session.begin({})
    const side = isMoving ? await this.#side() : 'to'
    const version = engine.catalog.version
    const { context, isComplete } = await this.#contextOf(outline, side)
    const isRuled = outline.tables.some((name) => !isAtHome(tableOf(context, name)))
    const again = async (
      other: Call<unknown>,
      same: Call<unknown> | undefined,
    ): Promise<AnyOutcome> => {
      const parsed = await this.#parse(other.text)
      if (parsed.kind === 'one') return this.#runRuled(parsed.outline, other, same)
      throw refuse(0, 'with its values it is not one statement', 'use parameters for values alone')
    }
    // Each shard's database has a name of its own.
    const qualifiers = isRuled
      ? outline.qualifiers.filter(({ schema }) => schema === context.definitions.database)
      : []
    if (qualifiers.length > 0 && call.values.length > 0)
      return again(this.#inlined(call), undefined)
    if (qualifiers.length > 0) {
      const edits = qualifiers.map((range) => [range, ''] as const)
      return again(
        {
          ...compose(call, outline, replace({ start: 0, end: outline.end }, edits)),
          form: call.form,
        },
        undefined,
      )
    }
    if (body.kind === 'schema')
      return this.#changeSchema(body, outline, this.#inlined(call), context)
    checkHidden(outline, context)
    const traits = this.#traitsOf(outline, context, isMoving)
    const read: ReadOperand = (operand, type) => readOperand(operand, type, call.values, door)
    const routing = routeStatement(outline, context, () => false)
    const isStateful =
      outline.variables !== 'none' ||
      outline.calls.some(({ name }) => engine.dialect.stateful.test(name))
    if (!isStateful && isComplete && call === given && version === engine.catalog.version) {
      engine.shortcuts.keep(call.text, call.values.length > 0, {
        ...traits,
        side,
        routing,
        outline,
      })
    }
    const shard = findShard(routing, read)
    const isPassed = shard !== undefined && given !== undefined
    if (!isPassed && call.inline !== undefined && call.values.length > 0)
      return again(this.#inlined(call), given)
    const plan: Plan =
      shard === undefined
        ? planStatement({ sql: call, outline, context, read })
        : { kind: 'one', shard }
    return isStateful
      ? this.#runStateful(plan, outline, { traits, call, given })
      : this.#runPlan(plan, { traits, call, given })
  }

  async #contextOf(
    outline: Outline,
    side: Side,
  ): Promise<{ context: Context; isComplete: boolean }> {
    const { engine, transaction } = this.#session
    const base = engine.contextOf(side)
    const facts = new Map<Table, TableFacts | undefined>()
    const isOwn = transaction?.hasChangedSchema === true
    for (const name of outline.body.kind === 'schema' ? [] : outline.tables) {
      const table = tableOf(base, name)
      if (table === undefined || facts.has(table)) continue
      const held = isOwn ? await transaction.join(table.shards[0]!, false) : undefined
      facts.set(
        table,
        await (held
          ? engine.catalog.readTable(table, (sql) => ask(held, sql))
          : engine.catalog.loadTable(table)),
      )
    }
    const isComplete = !isOwn && ![...facts.values()].includes(undefined)
    return { context: { ...base, factsOf: (table) => facts.get(table) }, isComplete }
  }

  #traitsOf({ body, calls, variables }: Outline, context: Context, isMoving: boolean): Traits {
    const { grammar, definitions } = context
    const isWrite =
      body.kind !== 'select' || calls.some(({ name }) => definitions.volatile.has(name))
    const isPlain = variables === 'none' && !calls.some(({ name }) => grammar.stateful.test(name))
    const mayCount =
      body.kind === 'insert' && (tableOf(context, body.table)?.kind ?? 'single') === 'single'
    return { isWrite, isPlainRead: !isWrite && !body.locks && isPlain, isMoving, mayCount }
  }

  /** It uses variables, locks of the session or the last id. */
  async #runStateful(plan: Plan, outline: Outline, running: Running): Promise<AnyOutcome> {
    const session = this.#session
    const shard = plan.kind === 'one' ? Math.max(plan.shard, 0) : undefined
    const isOwn =
      outline.variables === 'sets' || (outline.variables === 'reads' && session.hasOwnVariables)
    const counter = outline.calls.find(
      ({ name }) =>
        /^(?:\w+val|\w*_locks?(?:_shared)?)$/.test(name) &&
        session.engine.dialect.stateful.test(name),
    )
    if (shard !== 0 && (isOwn || counter !== undefined)) {
      const what = counter === undefined ? 'its variables' : `what ${counter.name}() works with`
      throw refuse(
        counter?.start ?? 0,
        `only the first shard has ${what}`,
        'select the value first, and pass it',
      )
    }
    session.hasOwnVariables ||= isOwn
    const { lastInsert, links } = session
    if (outline.calls.some(({ name }) => name === 'last_insert_id') && lastInsert !== shard) {
      const id =
        typeof lastInsert === 'string'
          ? lastInsert
          : (await ask(await links.primary(lastInsert), 'SELECT LAST_INSERT_ID()'))[0]![0]!
      for (const one of shard === undefined ? session.engine.shards.keys() : [shard]) {
        await ask(await links.primary(one), `DO LAST_INSERT_ID(${id})`)
      }
    }
    const outcome = await this.#runPlan(
      shard === undefined ? plan : { kind: 'one', shard },
      running,
    )
    if (shard === 0 && (isOwn || /lock/.test(counter?.name ?? ''))) this.#pin(running.call.text)
    return outcome
  }

  async #runPlan(plan: Plan, { traits, call, given }: Running): Promise<AnyOutcome> {
    const session = this.#session
    if (plan.kind === 'one' && given !== undefined) return this.#pass(plan.shard, traits, given)
    if (plan.kind === 'one' && traits.isWrite) return this.#write(onlyOn(plan.shard, call), call)
    if (plan.kind === 'write' || plan.kind === 'ids') return this.#write(plan, call)
    const select =
      plan.kind === 'one'
        ? {
            kind: 'stream' as const,
            shards: [Math.max(plan.shard, 0)],
            sql: call,
            keys: [],
            offset: 0,
            count: Infinity,
          }
        : plan
    if (traits.isWrite && select.shards.length > 1 && session.transaction === undefined) {
      throw refuse(
        0,
        'a function of it may write on several shards',
        'declare it STABLE, or put it between BEGIN and COMMIT',
      )
    }
    this.#verdict = select.shards.length > 1 ? 'scatter' : 'one'
    const held: Held[] = []
    for (const shard of select.shards) held.push(await session.acquire(shard, traits))
    session.last = undefined
    const links = { engine: session.engine, links: session.links, held, form: call.form }
    return {
      kind: 'read',
      reader: await (select.kind === 'stream'
        ? readStream(select, links)
        : readGathered(select, links)),
    }
  }

  async #pass(
    given: number,
    traits: Omit<Traits, 'isMoving'>,
    call: Call<unknown>,
  ): Promise<AnyOutcome> {
    const session = this.#session
    const shard = given === anyShard ? session.nearest : given
    if (traits.isWrite && session.transaction === undefined && session.mustPrepare(shard)) {
      return this.#write(onlyOn(shard, this.#inlined(call)), call)
    }
    const held = (session.last = await session.acquire(shard, traits))
    this.#verdict = traits.isWrite && (session.transaction?.writerCount ?? 0) > 1 ? 'cross' : 'one'
    if (traits.mayCount) session.lastInsert = shard
    return { kind: 'pass', link: held.link }
  }

  async #write(given: WritePlan, { form }: Call<unknown>): Promise<AnyOutcome> {
    const session = this.#session
    const { engine } = session
    const taking =
      given.kind === 'ids'
        ? given.demands.map(({ kind, table, column, rows }) =>
            engine.ids.take(kind, table, column, rows.length),
          )
        : []
    const ids = await Promise.all(taking)
    const { parts, isCopy } = given.kind === 'ids' ? given.fill(ids) : given
    const insertId = ids.map(([first]) => first!).find((id) => !id.includes('-'))
    const shards = parts.map(({ shard }) => shard)
    const isOwn = session.transaction === undefined && session.isAutocommit
    const needsOne = !session.isAutocommit || shards.length > 1 || session.mustPrepare(shards[0]!)
    const transaction = session.transaction ?? (needsOne ? session.begin({}) : undefined)
    const onUndoFailed =
      isOwn || engine.dialect.name === 'postgres'
        ? undefined
        : () => void (transaction!.isFailed = true)
    const acquire = async (shard: number): Promise<Held> =>
      (session.last = await session.acquire(shard, writing))
    let reader: Reader<unknown>
    try {
      transaction?.admit(shards)
      this.#verdict = shards.length > 1 ? 'cross' : 'one'
      reader = await writeShards(parts, { engine, form, isCopy, onUndoFailed, insertId, acquire })
      if ((transaction?.writerCount ?? 0) > 1) this.#verdict = 'cross'
    } catch (error) {
      if (isOwn) await session.end(false)
      throw error
    }
    if (isOwn) await session.end(true)
    if (transaction !== undefined && (isOwn || shards.length > 1)) session.last = undefined
    session.lastInsert = insertId ?? session.lastInsert
    return { kind: 'read', reader }
  }

  async #changeSchema(
    change: SchemaChange,
    outline: Outline,
    call: Call<unknown>,
    context: Context,
  ): Promise<AnyOutcome> {
    const session = this.#session
    const { engine } = session
    const moving = [...change.targets, ...outline.tables].find(({ name }) =>
      engine.rules.moving.includes(name),
    )
    if (moving !== undefined)
      throw refuse(moving.start, `${moving.name} is being moved`, 'finish the move first')
    if (engine.dialect.name === 'mysql' && !change.isTemporary) await session.end(true)
    const shards =
      (await this.#shardsHaving(change.object)) ?? shardsOfSchemaChange(change, outline, context)
    const parts = shards.map((shard) => ({ shard, sql: call }))
    const isAtomic = change.isAtomic && engine.tx !== undefined && !/settee_barrier/.test(call.text)
    try {
      if (session.transaction !== undefined) session.transaction.hasChangedSchema = true
      if (session.transaction !== undefined || (isAtomic && shards.length > 1)) {
        return await this.#write({ kind: 'write', parts, isCopy: true }, call)
      }
      return await this.#changeEach(shards, call)
    } finally {
      engine.catalog.forget()
      if (change.isTemporary) this.#pin('TEMPORARY')
    }
  }

  async #changeEach(shards: readonly number[], call: Call<unknown>): Promise<AnyOutcome> {
    const session = this.#session
    const { engine, links } = session
    const done: string[] = []
    const acquire = async (shard: number): Promise<Held> =>
      (session.last = await links.primary(shard))
    this.#verdict = shards.length > 1 ? 'cross' : 'one'
    for (const shard of shards) await acquire(shard)
    let reader: Reader<unknown> | undefined
    for (const shard of shards) {
      const name = engine.rules.shards[shard]!
      const writes = { engine, form: call.form, isCopy: true, onUndoFailed: undefined, acquire }
      reader = await writeShards([{ shard, sql: call }], writes).catch((cause: unknown) => {
        if (done.length === 0) throw cause
        const sentence = `it is done on ${done.join(', ')}, but has failed on ${name}: ${messageOf(cause)}; mend that, and run it on the remaining shards themselves`
        throw dbproxyError('SETTEE_DBPROXY_SCHEMA_DIFFERS', sentence, { cause })
      })
      done.push(name)
    }
    return { kind: 'read', reader: reader! }
  }

  async #shardsHaving(object: string | undefined): Promise<number[] | undefined> {
    const { engine, links } = this.#session
    const having: number[] = []
    for (const shard of object === undefined ? [] : engine.shards.keys()) {
      const rows = await ask(await links.primary(shard), engine.dialect.existsSql(object!))
      if (rows.length > 0) having.push(shard)
    }
    return having.length === 0 ? undefined : having
  }
}

interface Running {
  readonly traits: Traits
  readonly call: Call<unknown>
  readonly given: Call<unknown> | undefined
}

function onlyOn(shard: number, sql: Sql): WritePlan {
  return { kind: 'write', parts: [{ shard: Math.max(shard, 0), sql }], isCopy: false }
}
