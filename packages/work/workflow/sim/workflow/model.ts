/**
 * Decides whether a run without faults could have done what a workflow did. A replay of the final
 * history gives the lines that its function saw. The function is deterministic, so it is enough that
 * each line is true, and that each call was made on the way through exactly these lines.
 */
import { checkEffects, type EffectPorts } from './effect-checker.ts'
import {
  labelOf,
  type AcceptedEvent,
  type Call,
  type Instance,
  type Line,
  type Run,
} from './facts.ts'
import { rootIdOf, rootName } from './interpreter.ts'
import type { Operation } from './program.ts'
import { StepChecker, type Check } from './step-checker.ts'

export interface ModelPorts extends EffectPorts {
  /** Returns the lines of a replay of the first `entryCount` entries. */
  readonly replay: (run: Run, entryCount: number) => Promise<readonly Line[]>
  /** By how much times may be wrong, because the clock has jumped. */
  readonly slackMs: number
}

/** An incident lists this many events. */
const maxReported = 100
const cancelledCode = 'SETTEE_WORKFLOW_CANCELLED'

export class Model {
  readonly #instance: Instance
  readonly #ports: ModelPorts
  readonly #check: Check
  readonly #unread: AcceptedEvent[]

  constructor(instance: Instance, ports: ModelPorts) {
    this.#instance = instance
    this.#ports = ports
    this.#check = ports.check
    this.#unread = [...instance.events]
  }

  /** Call it when all workflows have ended. */
  async check(): Promise<void> {
    const { runs, last } = this.#instance
    let hasPivot = false
    let owesCancellation = false
    for (const run of runs) {
      const { lines, calls } = await this.#readLines(run)
      new StepChecker(run, lines, calls, this.#check).check()
      for (const index of lines.keys()) this.#checkLine(run, lines, index, calls)
      this.#checkEnd(run, lines)
      checkEffects(run, lines, calls, this.#ports)
      if (run.rewinds.length === 0) this.#checkEffects(run, lines)
      hasPivot ||= this.#hasPivot(run, lines)
      owesCancellation ||= this.#hasOutlivedCancellation(lines, calls)
    }
    if (last.status === 'terminated') return
    if (owesCancellation && !hasPivot && runs.every(({ rewinds }) => rewinds.length === 0))
      this.#check(last.status === 'cancelled', 'a cancellation takes effect', last.status)
    const unread = this.#unread
      .slice(0, maxReported)
      .map(({ value }) => value)
      .join()
    this.#check(
      unread === last.reported.join(),
      'each event is consumed once or reported',
      `unread: ${unread}; reported: ${last.reported.join()}`,
    )
  }

  /** Returns the lines after the last retry from a step, and the calls that it has not discarded. */
  async #readLines(run: Run): Promise<{ lines: readonly Line[]; calls: readonly Call[] }> {
    let calls: readonly Call[] = []
    let kept: readonly Line[] = []
    for (let epoch = 0; ; epoch++) {
      const rewind = run.rewinds[epoch]
      const lines = await this.#ports.replay(run, rewind?.index ?? run.entries.length)
      this.#check(
        startsWith(lines, kept, kept.length),
        'a retry keeps all that came before its step',
      )
      const own = run.calls.filter((call) => call.epoch === epoch)
      for (const { execution, position, path } of own)
        this.#check(
          startsWith(lines, execution.lines, position),
          'every replay sees what the first run saw',
          path,
        )
      calls = [...calls, ...own]
      if (rewind === undefined) return { lines, calls }
      const position = positionOf(lines, rewind.key)
      calls = calls.filter((call) => call.position < position)
      // What the code does after the last outcome may differ, because it may now take a patch.
      kept = lines.slice(0, lines.slice(0, position).findLastIndex(({ is }) => is === 'value') + 1)
    }
  }

  #checkLine(run: Run, lines: readonly Line[], index: number, calls: readonly Call[]): void {
    const line = lines[index]!
    const { is, operation, path, text } = line
    if (is === 'patch')
      this.#check(text === 'true' || run.hasMetUnpatchedCode, 'new workflows take a patch', path)
    if (operation === undefined || is === 'begin' || operation.kind === 'step') return
    if (is === 'error' && text.startsWith(cancelledCode)) return
    if ('target' in operation) {
      if (run.rewinds.length === 0) this.#checkReply(run.originOf(path), line)
      return
    }
    this.#check(is === 'value', 'only a cancellation makes a sleep or wait fail', text)
    const events = 'events' in operation ? operation.events : []
    const oldest = this.#unread.find(({ name }) => events.includes(name))
    if (text !== '') {
      this.#check(
        oldest?.value === text,
        'a wait takes the oldest unread event',
        `${path} got ${text}`,
      )
      return void this.#unread.splice(this.#unread.indexOf(oldest!), 1)
    }
    const durationMs = 'durationMs' in operation ? operation.durationMs : operation.timeoutMs
    // A worker's estimate of the time can be early or late by the delay of a message.
    const beginAt = Math.min(lines.find((one) => one.path === path)!.at, run.reachedAt.get(path)!)
    const dueAt = beginAt + durationMs - this.#ports.slackMs
    const next = calls.find(({ position }) => position > index)
    this.#check((next?.at ?? run.endAt) >= dueAt, 'no sleep or wait ends early', path)
    if (operation.kind === 'wait' && run.rewinds.length === 0)
      this.#check(
        (oldest?.at ?? Infinity) >= dueAt,
        'a wait takes an event that came in time',
        path,
      )
  }

  #checkReply(origin: string, { is, operation, path, text }: Line): void {
    const { instances } = this.#ports
    if (operation!.kind === 'signal') {
      const target = instances.get(labelOf(rootName, rootIdOf(operation!.target)))
      const count = target?.events.filter(({ value }) => value === origin).length ?? 0
      this.#check(
        count === (is === 'value' ? 1 : 0),
        'a signal is stored once, unless it fails',
        path,
      )
      return
    }
    const child = instances.values().find((one) => one.origin === origin)
    if (child === undefined)
      return this.#check(text.includes('TOO_LARGE'), 'a child starts', `${path}: ${text}`)
    const { status, result } = child.last
    const value =
      operation!.kind === 'start' ? child.id : status === 'succeeded' ? result : undefined
    const isTrue = value === undefined ? text.startsWith('SETTEE_WORKFLOW_FAILED') : text === value
    this.#check(isTrue, 'a parent sees how its child has ended', `${path}: ${text}`)
  }

  /** Each child and each signal of this run must come from one of its lines. */
  #checkEffects(run: Run, lines: readonly Line[]): void {
    const begun = new Map(
      lines
        .filter(({ is }) => is === 'begin')
        .map(({ path, operation }) => [run.originOf(path), operation!]),
    )
    const isOwn = (origin: string): boolean =>
      /^[\d.abx]+$/.test(origin.slice(run.originOf('').length)) &&
      origin.startsWith(run.originOf('.'))
    for (const other of this.#ports.instances.values()) {
      const origins = [other.origin, ...other.events.map(({ value }) => value)].filter(isOwn)
      for (const origin of origins) {
        const operation = begun.get(origin)
        this.#check(begun.delete(origin), 'a child or a signal exists at most once', origin)
        if (operation?.kind !== 'child' || run.status === 'terminated') continue
        const hasEnded = other.last.endMs <= run.endMs
        const mayLeaveChild = run.status === 'succeeded' || run.status === 'continued'
        this.#check(
          hasEnded || (mayLeaveChild && other.cancelToken < Infinity),
          'no child outlives its parent',
          origin,
        )
      }
    }
  }

  #checkEnd(run: Run, lines: readonly Line[]): void {
    const { status, result } = run
    if (status === 'terminated') return
    const hasSeenCancellation = lines.some(({ text }) => text.startsWith(cancelledCode))
    if (hasSeenCancellation || status === 'cancelled') {
      this.#check(this.#instance.cancelToken < Infinity, 'a cancellation has a cause')
      return this.#check(status === 'cancelled', 'a cancelled workflow ends as cancelled', status)
    }
    const end = lines.find(({ path }) => path === '')
    const wanted = { succeeded: 'return', continued: 'continue' }[status as string] ?? 'throw'
    this.#check(
      end?.is === wanted,
      'a workflow ends as its function did',
      `${status} after ${end?.is}`,
    )
    if (status === 'succeeded')
      this.#check(result === end?.text, 'the result is what the function returned')
  }

  #hasPivot(run: Run, lines: readonly Line[]): boolean {
    const isPivot = (one: Line['operation']): boolean =>
      one?.kind === 'step' && one.role === 'pivot'
    const hasPivotBelow = (parent: Run): boolean =>
      this.#ports.instances
        .values()
        .filter(({ origin }) => origin.startsWith(parent.originOf('.')))
        .flatMap(({ runs }) => runs)
        .some((one) => one.calls.some(({ statement }) => isPivot(statement)) || hasPivotBelow(one))
    return lines.some(({ operation }) => isPivot(operation)) || hasPivotBelow(run)
  }

  /** Whether the function has awaited a step that a worker started with the request in its hands. */
  #hasOutlivedCancellation(lines: readonly Line[], calls: readonly Call[]): boolean {
    const end = lines.findIndex(({ path }) => path === '')
    const seen = new Set(lines.slice(0, end).map(({ text }) => text))
    return calls.some(
      ({ step, ending, text }) =>
        step.fencingToken > this.#instance.cancelToken && ending === 'result' && seen.has(text),
    )
  }
}

/** Returns how many lines there were when the operation with a key such as `charge#3` began. */
function positionOf(lines: readonly Line[], key: string): number {
  const [name, count] = key.split('#')
  const begins = lines.filter(({ is, operation }) => is === 'begin' && nameOf(operation!) === name)
  return lines.indexOf(begins[Number(count) - 1]!) + 1
}

function nameOf(operation: Operation): string {
  if (operation.kind === 'step') return operation.name
  const isStart = operation.kind === 'child' || operation.kind === 'start'
  return `${operation.kind}(${isStart ? operation.target : rootName})`
}

function startsWith(lines: readonly Line[], prefix: readonly Line[], length: number): boolean {
  return prefix.slice(0, length).every(({ path, is, text, at }, index) => {
    const line = lines[index]
    return line?.path === path && line.is === is && line.text === text && line.at === at
  })
}
