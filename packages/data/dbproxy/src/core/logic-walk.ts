/**
 * Follows a statement to all logic that it can activate: through triggers, rules, policies, views,
 * routines, partitions and foreign keys. Refuses the statement unless all of it stays on its shard.
 */
import { refuse } from '../errors.ts'
import { tableOf } from './context.ts'
import type { Table } from './layout.ts'
import { findStateProblem, proveLocal, type Problem, type ProofContext } from './logic-proof.ts'
import type { Event, Logic, LogicByTable } from './logic.ts'
import { leavesOf } from './outline-walk.ts'
import type { Outline } from './outline.ts'
import { wordsIn } from './plan-schema.ts'

/** What a statement does with a table, view or routine. */
export interface Access {
  readonly name: string
  readonly start: number
  readonly events: readonly Event[]
}

const writeEvents: readonly Event[] = ['insert', 'update', 'delete', 'truncate']

export function accessesOf({ body, tables, calls }: Outline): Access[] {
  const eventsByStart = new Map<number, Event[]>()
  if (body.kind === 'insert') {
    const updates = body.mayConflict ? (['update'] as const) : []
    const deletes = body.replaces ? (['delete'] as const) : []
    eventsByStart.set(body.table.start, ['insert', ...updates, ...deletes])
  } else if (body.kind === 'change') {
    const event = body.assignments.length === 0 ? 'delete' : 'update'
    for (const source of body.query.from.flatMap(leavesOf))
      if (source.kind === 'table' && body.targets.includes(source.alias))
        eventsByStart.set(source.table.start, [event])
  }
  return [...tables, ...calls].map(({ name, start }) => ({
    name,
    start,
    events: ['select', ...(eventsByStart.get(start) ?? [])],
  }))
}

/** For a text that is not analyzed: any word may be a table, and any of its verbs may apply to it. */
export function accessesOfWords(words: readonly { name: string; start: number }[]): Access[] {
  const names = new Set(words.map(({ name }) => name))
  const writesAnyhow = ['merge', 'replace', 'load', 'copy'].some((verb) => names.has(verb))
  const events = writeEvents.filter((one) => names.has(one) || (writesAnyhow && one !== 'truncate'))
  return words.map((word) => ({ ...word, events: ['select', ...events] }))
}

export class LogicWalk {
  readonly #context: ProofContext
  readonly #logic: LogicByTable
  readonly #start: number
  readonly #visited = new Set<Logic | string>()

  /** @param start the position to report. */
  constructor(context: ProofContext, logic: LogicByTable, start: number) {
    this.#context = context
    this.#logic = logic
    this.#start = start
  }

  /**
   * @param parent the rule that applies if the name has none, as for a partition.
   * @throws SETTEE_DBPROXY_REFUSED.
   */
  visit({ name, events }: Omit<Access, 'start'>, parent?: Table): void {
    const owner = tableOf(this.#context, { name, schema: undefined, start: 0 }) ?? parent
    for (const logic of this.#logic.get(name) ?? [])
      if (events.some((event) => logic.events.includes(event))) this.check(logic, owner, events)
    const { sources, views, shardedAccess } = this.#context.definitions
    const source = sources.get(name)
    if (source === undefined || !this.#isNew(`${name} ${events.join()}`)) return
    const isView = views?.has(name) === true
    for (const access of accessesOfWords([...wordsIn(source)])) {
      // A view with a rule runs on its shards, and so do the functions that it calls.
      const isRoutine = shardedAccess.has(access.name) && views?.has(access.name) !== true
      if (isView && owner !== undefined && isRoutine)
        this.#refuse(`the view "${name}"`, callProblem(access.name))
      this.visit(isView ? { name: access.name, events } : access)
    }
  }

  check(logic: Logic, owner: Table | undefined, events: readonly Event[] = []): void {
    const { kind, label, table, source } = logic
    if (kind === 'partition') return this.visit({ name: source!.toLowerCase(), events }, owner)
    if (!this.#isNew(logic)) return
    const subject = `${label} of "${table}"`
    if (kind === 'hidden') this.#refuse(subject, ['are hidden from this database user', source!])
    if (kind === 'cascade')
      return this.visit({ name: source!.toLowerCase(), events: [label as Event] })
    if (kind === 'call') {
      const name = source!.toLowerCase()
      if (this.#context.definitions.shardedAccess.has(name))
        this.#refuse(subject, callProblem(name))
      // The planner handles a direct call of a built-in function, such as a default with nextval().
      const isRoutine = this.#context.definitions.sources.has(name)
      const problem = isRoutine ? findStateProblem([name], owner, this.#context) : undefined
      if (problem !== undefined) this.#refuse(subject, problem)
      return this.visit({ name, events: [] })
    }
    const proof = proveLocal(logic, owner, this.#context)
    if ('problem' in proof) return this.#refuse(subject, proof.problem)
    const words = proof.names.map((name) => ({ name, start: 0 }))
    for (const access of [...proof.outlines.flatMap(accessesOf), ...accessesOfWords(words)])
      this.visit(access)
  }

  #isNew(key: Logic | string): boolean {
    return this.#visited.size < this.#visited.add(key).size
  }

  #refuse(subject: string, [reason, remedy]: Problem): never {
    throw refuse(
      this.#start,
      `${subject} ${reason}`,
      remedy ?? 'move this logic into the application',
    )
  }
}

function callProblem(name: string): Problem {
  return [`calls ${name}(), which would see one shard only`]
}
