/**
 * Runs a program as the function of a workflow, with native promises, and writes down all that the
 * function does and sees. Its branches and its result depend on the order of all those lines.
 */
import { refuse } from '@settee/kit'
import { type Step } from '@settee/durable/internal'
import { hash53, messageOf, type Clock } from '@settee/kit'
import { workflowEvent } from '../../src/client/define.ts'
import type { ChildOptions, Flow, FlowStepOptions } from '../../src/client/flow-types.ts'
import type { Workflow } from '../../src/client/workflow-types.ts'
import type { Call, Execution, Input, Line, Run } from './facts.ts'
import type { Block, Operation, Program, Statement, StepStatement } from './program.ts'

/** A change of the step at `path` that does not fit a history in which that step has begun. */
export interface Breakage {
  readonly path: string
  readonly how: 'renamed' | 'replaced' | 'preceded'
}

export interface Release {
  readonly hasPatch: boolean
  /** The version in which a root workflow continues as new. */
  readonly version: number
  /** The function throws a TypeError where it should return. */
  readonly hasBug: boolean
  /** The steps of this name do their work, and return a value that cannot be stored. */
  readonly badResultOf?: string | undefined
  readonly breakages: ReadonlyMap<Run, Breakage>
}

export type CallSite = Pick<
  Call,
  'execution' | 'position' | 'path' | 'statement' | 'step' | 'given' | 'hasBadResult'
>

export interface Environment {
  readonly release: Release
  readonly serverClock: Clock
  readonly workflowOf: (name: string) => Workflow<Input>
  readonly call: (site: CallSite) => Promise<string>
}

export const rootName = 'order'
const raceMs = 200
const backoff = { minMs: 50, maxMs: 1000 }

export function rootIdOf(index: number): string {
  return `order-${index}`
}

export class Interpreter implements Execution {
  readonly run: Run
  readonly lines: Line[] = []
  readonly isMisfit: boolean
  readonly lostPaths = new Set<string>()
  readonly #flow: Flow
  readonly #environment: Environment
  #hash = 0

  constructor(flow: Flow, run: Run, environment: Environment) {
    this.run = run
    this.isMisfit = environment.release.breakages.has(run)
    this.#flow = flow
    this.#environment = environment
  }

  async execute({ name, body, continueCount }: Program, input: Input): Promise<string> {
    const { hasBug, version } = this.#environment.release
    try {
      await this.#runBlock(body, '')
    } catch (error) {
      this.#add('', 'throw', describe(error))
      throw error
    }
    if (input.generation < continueCount) {
      this.#add('', 'continue', '')
      const next = { ...input, generation: input.generation + 1 }
      return this.#flow.continueAsNew(next, name === rootName ? { version } : {})
    }
    if (hasBug) throw new TypeError('total is not a function')
    const result = `${this.#hash} ${this.#flow.uuid()}`
    this.#add('', 'return', result)
    return result
  }

  #add(path: string, is: Line['is'], text: string, operation?: Operation): void {
    const at = this.#flow.now().getTime()
    this.lines.push({ path, is, operation, text, at })
    this.#hash = hash53(`${this.#hash} ${path} ${is} ${text} ${at}`)
  }

  async #runBlock(block: Block, path: string): Promise<void> {
    for (const [index, statement] of block.entries())
      await this.#runStatement(statement, `${path}.${index}`)
  }

  async #runStatement(statement: Statement, path: string): Promise<unknown> {
    if (statement.kind === 'refuse') throw refuse(`refused at ${path}`)
    if (statement.kind === 'loop') {
      for (let round = 0; round < statement.count; round++)
        await this.#runBlock(statement.body, `${path}x${round}`)
      return undefined
    }
    if (!('blocks' in statement)) return this.#observe(statement, path)
    const flow = this.#flow
    const first = () => this.#runBlock(statement.blocks[0]!, `${path}a`)
    const second = () => this.#runBlock(statement.blocks[1]!, `${path}b`)
    switch (statement.kind) {
      case 'all':
        return Promise.all([first(), second()])
      case 'race':
        return Promise.race([first(), second()])
      case 'if':
        return (this.#hash % 2 === 0) === flow.random() < 0.5 ? first() : second()
      case 'patch':
        return this.#isPatched(path) ? first() : second()
      case 'catch':
        return first().catch(second)
      case 'finally':
        return first().finally(second)
      case 'cleanUp':
        return first().finally(() => flow.cleanUp(second))
    }
  }

  #isPatched(path: string): boolean {
    const { hasPatch } = this.#environment.release
    const isPatched = hasPatch && this.#flow.patched(`at${path.replaceAll(/x\d/g, '')}`)
    this.run.hasMetUnpatchedCode ||= !hasPatch
    this.#add(path, 'patch', String(isPatched))
    return isPatched
  }

  async #observe(operation: Operation, path: string): Promise<void> {
    const { reachedAt } = this.run
    if (!reachedAt.has(path)) reachedAt.set(path, this.#environment.serverClock.now())
    this.#add(path, 'begin', '', operation)
    try {
      const usage = operation.kind === 'step' ? operation.usage : 'awaited'
      const promise = this.#begin(operation, path)
      if (usage === 'forgotten') return
      const value = await (usage === 'raced'
        ? Promise.race([promise, this.#flow.sleep(raceMs)])
        : promise)
      if (usage === 'raced' && value === undefined) this.lostPaths.add(path)
      else this.#add(path, 'value', textOf(value), operation)
    } catch (error) {
      this.#add(path, 'error', describe(error), operation)
      throw error
    }
  }

  #begin(operation: Operation, path: string): Promise<unknown> {
    const flow = this.#flow
    const { workflowOf } = this.#environment
    const origin = this.run.originOf(path)
    switch (operation.kind) {
      case 'step':
        return this.#beginStep(operation, path)
      case 'sleep':
        return flow.sleep(operation.durationMs)
      case 'sleepUntil':
        return flow.sleepUntil(flow.now().getTime() + operation.durationMs)
      case 'wait':
        return this.#beginWait(operation.events, operation.timeoutMs)
      case 'racedWait': {
        const wait = this.#beginWait(operation.events, 0)
        const member = operation.isNested
          ? Promise.all([wait, wait.finally(() => {})]).then(([value]) => value)
          : wait
        return Promise.race([member, flow.sleep(operation.timeoutMs)])
      }
      case 'signal':
        return flow.signal(
          workflowOf(rootName),
          rootIdOf(operation.target),
          workflowEvent<string>(operation.event),
          origin,
        )
      case 'child':
      case 'start': {
        const options = operation.hasOwnId ? { id: origin } : {}
        const begin: (
          target: Workflow<Input>,
          input: Input,
          options: ChildOptions,
        ) => Promise<unknown> = operation.kind === 'child' ? flow.child : flow.start
        return begin(workflowOf(operation.target), { generation: 0, origin }, options)
      }
    }
  }

  #beginWait(names: readonly string[], timeoutMs: number): Promise<unknown> {
    const flow = this.#flow
    const events = Object.fromEntries(names.map((name) => [name, workflowEvent<string>(name)]))
    const [first, second] = Object.values(events)
    if (second !== undefined)
      return timeoutMs === 0 ? flow.waitForAny(events) : flow.waitForAny(events, { timeoutMs })
    return timeoutMs === 0 ? flow.waitFor(first!) : flow.waitFor(first!, { timeoutMs })
  }

  #beginStep(statement: StepStatement, path: string): Promise<unknown> {
    const { release, call } = this.#environment
    const { name, role, maxAttempts, timeoutMs } = statement
    const site = { execution: this, position: this.lines.length, path, statement }
    const run = async (step: Step, given?: unknown): Promise<unknown> => {
      const hasBadResult = release.badResultOf === name && step.undoes === undefined
      const result = await call({ ...site, step, given, hasBadResult })
      return hasBadResult ? new WeakMap() : result
    }
    const options: FlowStepOptions = {
      maxAttempts,
      timeoutMs,
      backoff,
      ...(role === 'pivot' && { kind: role }),
      ...(role === 'compensable' && { compensate: run }),
    }
    const breakage = release.breakages.get(this.run)
    const how = breakage?.path === path ? breakage.how : undefined
    if (how === 'replaced') return this.#flow.sleep(1)
    if (how === 'preceded') void this.#flow.step('audit', run)
    return this.#flow.step(how === 'renamed' ? `${name}Again` : name, run, options)
  }
}

/** Empty for a timeout, and for an operation without a result. */
function textOf(value: unknown): string {
  if (typeof value !== 'object') return (value as string | undefined) ?? ''
  const { id, value: data } = value as { id?: string; value?: string }
  return id ?? data!
}

function describe(error: unknown): string {
  return `${(error as { code?: string }).code ?? 'Error'}: ${messageOf(error)}`
}
