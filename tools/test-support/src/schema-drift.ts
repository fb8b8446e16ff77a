/** Compares a hand-written JSON Schema with what a `Field` reader asks of a document. */
import assert from 'node:assert/strict'

interface Schema {
  readonly title?: string
  readonly type?: unknown
  readonly anyOf?: readonly Schema[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | false
  readonly required?: readonly string[]
  readonly items?: Schema
  readonly enum?: readonly string[]
  readonly minimum?: number
  readonly maximum?: number
}

type Method = (this: Pick<Question, 'path' | 'value'>, ...args: unknown[]) => unknown

interface Question {
  readonly method: string
  readonly path: string
  readonly value: Record<string, unknown>
  readonly args: readonly unknown[]
}

export interface DriftCheck {
  readonly schema: Schema
  /** The reader's subclass of `Field`. */
  readonly fieldClass: { readonly prototype: object }
  /** A valid document with every mapping of the schema. Its keys have no dots. */
  readonly sample: object
  readonly read: (document: object) => unknown
  /** The paths whose choices are names from the document itself. */
  readonly references?: readonly string[]
}

/** Asserts that both have the same keys, required keys, ranges, choices and booleans. */
export function assertSchemaMatchesReader(check: DriftCheck): void {
  const { schema, sample, read, references = [] } = check
  const keysByMapping = new Map<Schema, Set<string>>()
  const confirmed = new Set<Schema>()
  for (const { method, path, value, args } of recordQuestions(check)) {
    if (references.includes(path)) continue
    const choices = findChoices(schema, path)
    const match = choices.find((one) => isAnswer(one, method, args))
    assert.ok(match, `the schema of "${path}" differs from ${method}(${JSON.stringify(args)})`)
    confirmed.add(match)
    if (method !== 'keys') continue
    keysByMapping.set(
      match,
      new Set([...(keysByMapping.get(match) ?? []), ...(args[0] as string[])]),
    )
    for (const key of match.required ?? []) {
      const removed = value[key]
      delete value[key]
      assert.throws(() => read(sample), Error, `the reader does not require ${path}.${key}`)
      value[key] = removed
    }
  }
  for (const [mapping, keys] of keysByMapping)
    assert.deepEqual(new Set(Object.keys(mapping.properties!)), keys, mapping.title)
  for (const one of listSchemas(schema)) {
    // `Field.address` checks a port without `number`.
    const hasRange = 'maximum' in one && one.maximum !== 65_535
    if (hasRange || 'properties' in one || 'enum' in one)
      assert.ok(confirmed.has(one), `the sample does not reach ${JSON.stringify(one)}`)
  }
}

function recordQuestions({ fieldClass, sample, read }: DriftCheck): Question[] {
  const prototype = fieldClass.prototype as Record<string, Method>
  const questions: Question[] = []
  const methods = ['keys', 'number', 'integer', 'oneOf', 'boolean']
  for (const method of methods) {
    const inherited = prototype[method]!
    prototype[method] = function (...args: unknown[]) {
      questions.push({ method, path: this.path, value: this.value, args })
      return inherited.apply(this, args)
    }
  }
  try {
    read(sample)
  } finally {
    for (const method of methods) delete prototype[method]
  }
  return questions
}

function isAnswer(schema: Schema, method: string, [first, second]: readonly unknown[]): boolean {
  if (method === 'keys') return 'properties' in schema
  if (method === 'oneOf')
    return String(schema.enum?.toSorted()) === String((first as string[]).toSorted())
  if (method === 'number') return schema.minimum === first && schema.maximum === second
  return schema.type === method
}

function findChoices(root: Schema, path: string): Schema[] {
  let choices = [root]
  for (const step of path.match(/\[\d+\]|[^.[]+/g) ?? []) {
    const childOf = (one: Schema): Schema | false | undefined =>
      step.startsWith('[') ? one.items : (one.properties?.[step] ?? one.additionalProperties)
    choices = choices.flatMap((one) => flatten(childOf(one)))
  }
  return choices
}

function flatten(schema: Schema | false | undefined): Schema[] {
  return schema ? (schema.anyOf?.flatMap(flatten) ?? [schema]) : []
}

function listSchemas(schema: Schema | false | undefined): Schema[] {
  return flatten(schema).flatMap((one) => {
    const children = [one.items, one.additionalProperties, ...Object.values(one.properties ?? {})]
    return [one, ...children.flatMap(listSchemas)]
  })
}
