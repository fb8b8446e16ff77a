/** Creates a saga from Seata's state language. The manual lists the differences from Seata. */
import { fileURLToPath } from 'node:url'
import type { AppContext } from '@settee/boot/internal'
import { badOption } from '@settee/durable/internal/core'
import {
  checkOptionNames,
  durationRange,
  messageOf,
  numberOption,
  readTextFile,
} from '@settee/kit/internal'
import { defineSaga, type Saga } from '../client/define.ts'
import type { Graph, Variables } from '../core/graph.ts'
import { Compiler } from './compile.ts'
import { withLocation, parseDefinition, type Definition } from './definition.ts'
import { methodOf, type Services, type Uses } from './services.ts'

/**
 * The URL of a JSON or YAML file (which then appears in positions), its text, or the parsed object.
 */
export type StateMachineSource = URL | string | object

/** Options of {@link stateMachine}. */
export interface StateMachineOptions {
  /** Creates the services. Needed only in the application that orchestrates the saga. */
  readonly services?: (ctx: AppContext) => Services
  /** The state machines that SubStateMachine states call, at any depth. */
  readonly machines?: readonly StateMachineSource[]
  /**
   * Custom matchers, keyed by the full name of a Java exception. Use them for errors whose name,
   * class and code do not match the exception's name.
   */
  readonly exceptions?: Readonly<Record<string, (error: unknown) => boolean>>
  /**
   * Time limit from the first step, after which RecoverStrategy applies. Default 1,800,000 as in
   * Seata.
   */
  readonly timeoutMs?: number
  /** Time limit of one call, after which its outcome counts as unknown. Default 300,000. */
  readonly stepTimeoutMs?: number
}

const optionNames = { services: 1, machines: 1, exceptions: 1, timeoutMs: 1, stepTimeoutMs: 1 }

/**
 * Creates a saga from a Seata state machine, in the state language or the designer's format. It is
 * orchestrated and started like any other saga. Its input is the start parameters, and its results
 * are the Outputs.
 *
 * ```ts
 * export const purchase = stateMachine(new URL('purchase.json', import.meta.url), {
 *   services: (ctx) => ({ inventoryAction: createInventory(ctx) }),
 * })
 * ```
 *
 * @throws SETTEE_SAGA_BAD_OPTION with the position and name of anything unsupported, such as a
 *   script. Starting an application that lacks a service throws the same error.
 */
export function stateMachine<Input extends object = Variables, Results = Variables>(
  source: StateMachineSource,
  options: StateMachineOptions = {},
): Saga<Input, Results> {
  checkOptionNames('stateMachine()', options, optionNames, badOption)
  const { machines = [] } = options
  return sagaOf(readDefinition(source), machines.map(readDefinition), options)
}

export function readDefinition(source: StateMachineSource): Definition {
  if (!(source instanceof URL))
    return parseDefinition(
      typeof source === 'string' ? source : JSON.stringify(source, null, 2),
      'JSON',
    )
  const file = fileURLToPath(source)
  return withLocation(file, () => parseDefinition(readTextFile(file), file))
}

export function sagaOf(
  definition: Definition,
  machines: readonly Definition[],
  options: StateMachineOptions = {},
): Omit<Saga, 'types'> {
  const { services = () => ({}), exceptions = {}, timeoutMs = 1_800_000 } = options
  if (typeof services !== 'function')
    throw badOption('services must be a function; write services: (ctx) => ({ … })')
  const stepTimeoutMs = numberOption(
    'stepTimeoutMs',
    options.stepTimeoutMs,
    300_000,
    durationRange,
    badOption,
  )
  const compiler = new Compiler({ machines, exceptions, stepTimeoutMs })
  const { RecoverStrategy, Extensions } = definition.head
  const graph: Graph = {
    ...identityOf(definition, timeoutMs),
    recover: RecoverStrategy === 'Forward' ? 'forward' : 'compensate',
    compensatesFailures: false,
    ...(Extensions.Inputs && { inputs: Extensions.Inputs }),
    variablesOf: (input) =>
      (input instanceof Map ? Object.fromEntries(input) : Object(input)) as Variables,
    ...compiler.flow(definition),
  }
  const usesOf = (ctx: AppContext): Uses => {
    const createdServices = services(ctx)
    for (const [location, json] of compiler.calls)
      withLocation(location, () => methodOf(json, createdServices))
    return { services: createdServices, log: ctx.log }
  }
  return { graph, usesOf }
}

/** Validates name, version and timeout by the same rules as `defineSaga`. */
function identityOf({ file, head }: Definition, timeoutMs: number) {
  try {
    const { name, version } = defineSaga(head.Name, { version: head.Version || 1, timeoutMs }).graph
    return { name, version, timeoutMs }
  } catch (error) {
    throw badOption(`${file}: ${messageOf(error)}`)
  }
}
