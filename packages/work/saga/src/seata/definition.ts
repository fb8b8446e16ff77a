/**
 * Parses Seata's state language: the schema, the defaults, and the source position of each state.
 */
import { badOption } from '@settee/durable/internal/core'
import {
  dataFormatOf,
  editDistance,
  isSetteeError,
  messageOf,
  parseDataFile,
  resolveLiterals,
  type DataFile,
} from '@settee/kit/internal'
import * as v from 'valibot'
import { DesignerGraph, convertDesignerGraph } from './designer.ts'

const name = v.pipe(v.string(), v.nonEmpty('must not be empty'))
const text = (defaultValue = '') => v.nullish(v.string(), defaultValue)
const flag = v.nullish(v.boolean(), false)
const numberUpTo = (max: number) => v.pipe(v.number(), v.minValue(0), v.maxValue(max))
const listOf = <Item extends v.GenericSchema>(item: Item) => v.nullish(v.array(item), [])

/**
 * Ignores unknown attributes as Seata does, but rejects likely typos, which could cause a
 * compensation to be skipped.
 */
function attributes<Entries extends v.ObjectEntries>(entries: Entries) {
  const knownKeys = Object.keys(entries)
  const findSimilarKey = (key: string) =>
    knownKeys.find((one) => editDistance(key.toLowerCase(), one.toLowerCase()) < one.length / 4)
  // The designer stores the position of a Catch under `catch`.
  const findTypo = (json: object) =>
    Object.keys(json).find(
      (key) => key !== 'catch' && !knownKeys.includes(key) && findSimilarKey(key),
    )
  return v.pipe(
    v.looseObject(entries),
    v.rawCheck(({ dataset, addIssue }) => {
      const typo = findTypo(Object(dataset.value) as object)
      if (typo !== undefined)
        addIssue({ message: `"${typo}" is unknown; did you mean "${findSimilarKey(typo)}"?` })
    }),
  )
}

const Loop = attributes({
  Parallel: v.nullish(v.pipe(v.unknown(), v.transform(Number), v.integer(), v.minValue(1)), 1),
  Collection: name,
  ElementVariableName: text('loopElement'),
  ElementIndexName: text('loopCounter'),
  CompletionCondition: text('false'),
})

const Retry = attributes({
  Exceptions: listOf(name),
  IntervalSeconds: v.nullish(numberUpTo(86_400), 0),
  MaxAttempts: numberUpTo(100),
  BackoffRate: v.nullish(numberUpTo(1000), 0),
})

const StateJson = attributes({
  // prettier-ignore
  Type: v.picklist(
    ['ServiceTask', 'SubStateMachine', 'CompensateSubMachine', 'Choice', 'CompensationTrigger', 'Succeed', 'Fail'],
    ({ input }) => `${String(input)} is not supported${input === 'ScriptTask' ? '; make its script a method of a service' : ''}`,
  ),
  Next: text(),
  ServiceName: text(),
  ServiceMethod: text(),
  StateMachineName: text(),
  CompensateState: text(),
  IsForUpdate: flag,
  IsAsync: flag,
  Input: listOf(v.unknown()),
  Output: v.nullish(v.record(v.string(), v.unknown()), {}),
  Status: v.nullish(v.record(v.string(), v.picklist(['SU', 'FA', 'UN'])), {}),
  Retry: listOf(Retry),
  Catch: listOf(attributes({ Exceptions: v.array(name), Next: name })),
  Loop: v.nullish(Loop),
  Choices: listOf(attributes({ Expression: name, Next: name })),
  Default: text(),
  ErrorCode: text(),
  Message: text(),
  Extensions: v.nullish(
    attributes({
      Kind: v.optional(v.picklist(['compensable', 'pivot', 'retriable', 'query'])),
      Money: v.optional(v.picklist(['debit', 'credit'])),
      IfUnrecorded: v.optional(v.picklist(['compensate', 'skip'])),
    }),
    {},
  ),
})
export type StateJson = v.InferOutput<typeof StateJson>

const Head = attributes({
  Name: name,
  Version: text(),
  StartState: name,
  RecoverStrategy: v.nullish(v.picklist(['Compensate', 'Forward', ''])),
  States: v.record(v.string(), v.unknown()),
  Extensions: v.nullish(attributes({ Inputs: v.optional(v.array(name)) }), {}),
})

export interface Definition {
  readonly file: string
  readonly head: v.InferOutput<typeof Head>
  readonly states: ReadonlyMap<string, StateJson>
  readonly positionOf: (state: string) => string
}

/** @throws SETTEE_SAGA_BAD_OPTION, with the source position at the start of the message. */
export function parseDefinition(source: string, file: string): Definition {
  return withLocation(file, () => {
    const data = parseDataFile(source, file, dataFormatOf(file) ?? 'json')
    const json = resolveLiterals(data.fields) as object
    const head = parse(
      Head,
      'nodes' in json ? convertDesignerGraph(parse(DesignerGraph, json)) : json,
    )
    const positions = locateStates(data)
    const positionOf = (state: string) => positions.get(state)!
    const states = Object.entries(head.States).map(
      ([key, state]) =>
        [key, withLocation(`${positionOf(key)}: ${key}`, () => parse(StateJson, state))] as const,
    )
    return { file, head, states: new Map(states), positionOf }
  })
}

/**
 * Prefixes an error that `read` throws with the source position, unless the error already has a
 * more precise position.
 */
export function withLocation<Value>(location: string, read: () => Value): Value {
  try {
    return read()
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_CONFIG_BAD_FILE')) throw badOption(error.message)
    throw isSetteeError(error) ? error : badOption(`${location}: ${messageOf(error)}`)
  }
}

function parse<Schema extends v.GenericSchema>(
  schema: Schema,
  json: unknown,
): v.InferOutput<Schema> {
  const { success, output, issues } = v.safeParse(schema, json)
  if (success) return output
  const [issue] = issues
  const path = v.getDotPath(issue)
  if (issue.input === undefined) throw new SyntaxError(`${path} is missing`)
  throw new SyntaxError(path === null ? issue.message : `${path}: ${issue.message}`)
}

/**
 * Finds the keys of `States`, or each node's `stateId`. The definition must already be validated.
 */
function locateStates({ fields, positionOf }: DataFile): Map<string, string> {
  if ('nodes' in fields) {
    const nodes = fields['nodes'] as readonly { readonly stateId?: string }[]
    return new Map(nodes.map((node) => [node.stateId ?? '', positionOf(node, 'stateId')]))
  }
  const states = fields['States'] as object
  return new Map(Object.keys(states).map((key) => [key, positionOf(states, key)]))
}
