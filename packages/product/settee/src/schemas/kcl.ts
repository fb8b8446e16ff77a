/**
 * Translates a JSON Schema to KCL. A mapping with fixed keys becomes a `schema`, which refuses
 * unknown keys. Types and enumerations become KCL types, and other constraints become checks.
 */
import type { JsonSchema } from '@settee/boot/internal'

/** The keywords that are translated. */
export interface Schema extends Pick<JsonSchema, '$ref' | 'type' | 'enum' | 'required'> {
  readonly $defs?: Readonly<Record<string, Schema>>
  readonly title?: string
  readonly description?: string
  readonly anyOf?: readonly Schema[]
  readonly properties?: Readonly<Record<string, Schema>>
  readonly additionalProperties?: Schema | boolean
  readonly propertyNames?: Schema
  readonly items?: Schema
  readonly pattern?: string
  readonly minimum?: number
  readonly maximum?: number
  readonly minLength?: number
  readonly maxLength?: number
  readonly minItems?: number
  readonly maxItems?: number
  readonly minProperties?: number
  readonly maxProperties?: number
}

interface Check {
  readonly condition: string
  /** Continues a sentence that begins with the attribute's name. */
  readonly problem: string
}

const keywords = new Set(
  `True False None Undefined import as rule schema mixin protocol check for assert if elif else or
  and not in is lambda all any filter map type`.split(/\s+/),
)

const scalarTypes: Readonly<Record<string, readonly string[]>> = {
  string: ['str'],
  integer: ['int'],
  number: ['int', 'float'],
  boolean: ['bool'],
}

/** For each limit: its keyword, the function that measures it, a comparison, and a message. */
const limits = [
  ['minimum', '_number', '>=', 'must be at least #'],
  ['maximum', '_number', '<=', 'must be at most #'],
  ['minLength', '_length', '>=', 'must have # or more characters'],
  ['maxLength', '_length', '<=', 'must have # or fewer characters'],
  ['minItems', '_itemCount', '>=', 'must have # or more items'],
  ['maxItems', '_itemCount', '<=', 'must have # or fewer items'],
  ['minProperties', '_keyCount', '>=', 'must have # or more keys'],
  ['maxProperties', '_keyCount', '<=', 'must have # or fewer keys'],
] as const

/** As in JSON Schema, a constraint holds for a value of another type, and for an absent one. */
const preamble = `import regex as _regex

_number = lambda value: any, other: any -> any {
    value if typeof(value) in ["int", "float"] else other
}
_length = lambda value: any, other: int -> int {
    len(value) if typeof(value) == "str" else other
}
_itemCount = lambda value: any, other: int -> int {
    len(value) if typeof(value) == "list" else other
}
_keyCount = lambda value: any, other: int -> int {
    len(value) if typeof(value) == "dict" else other
}
_matches = lambda value: any, pattern: str -> bool {
    typeof(value) != "str" or _regex.match(value, pattern)
}
_items = lambda value: any -> [any] {
    value if typeof(value) == "list" else []
}
_keys = lambda value: any -> [any] {
    [key for key in value] if typeof(value) == "dict" else []
}
_values = lambda value: any -> [any] {
    [item for _, item in value] if typeof(value) == "dict" else []
}`

/** @param name names the outermost schema, and begins the names of the others. */
export function writeKcl(name: string, root: Schema): string {
  const writer = new KclWriter(name, root)
  writer.declare(root, name)
  return ['# Written by `settee schema`.', preamble, ...writer.declarations].join('\n\n')
}

class KclWriter {
  readonly declarations: string[] = []
  readonly #names = new Map<object, string>()
  readonly #prefix: string
  readonly #root: Schema

  constructor(prefix: string, root: Schema) {
    this.#prefix = prefix
    this.#root = root
  }

  /** Adds the declaration of a mapping with fixed keys, once, and returns its name. */
  declare(schema: Schema, name: string): string {
    const properties = schema.properties!
    const knownName = this.#names.get(properties)
    if (knownName !== undefined) return knownName
    this.#names.set(properties, name)
    const attributes: string[] = []
    const checks: string[] = []
    for (const [key, property] of Object.entries(properties)) {
      const attribute = attributeOf(key)
      const mark = schema.required?.includes(key) ? '' : '?'
      if (property.description)
        attributes.push(`    # ${property.description.replaceAll('\n', ' ')}`)
      attributes.push(
        `    ${attribute}${mark}: ${this.#typeOf(property, name + toPascalCase(key))}`,
      )
      // A check cannot refer to an attribute whose name needs quotes.
      if (attribute.startsWith('"')) continue
      for (const { condition, problem } of this.#checksOf(property, attribute, 1))
        checks.push(`        ${condition}, ${quote(`${key} ${problem}`)}`)
    }
    const checkBlock = checks.length === 0 ? [] : ['', '    check:', ...new Set(checks)]
    this.declarations.push([`schema ${name}:`, ...attributes, ...checkBlock].join('\n'))
    return name
  }

  /** @param name for a mapping that has no title. */
  #typeOf(schema: Schema, name: string): string {
    const types = this.#choicesOf(schema).flatMap((choice): readonly string[] => {
      const { type, title, items = {}, additionalProperties: values } = choice
      if (choice.enum) return choice.enum.map((value) => JSON.stringify(value))
      if (choice.properties) return [this.declare(choice, title ? this.#prefix + title : name)]
      if (type === 'array') return [`[${this.#typeOf(items, `${name}Item`)}]`]
      if (type === 'object')
        return [`{str:${this.#typeOf(typeof values === 'object' ? values : {}, name)}}`]
      // Every KCL type includes None.
      return type === 'null' ? [] : (scalarTypes[String(type)] ?? ['any'])
    })
    return [...new Set(types)].join(' | ')
  }

  /** The choices of a union have different types, so the checks of all of them must hold. */
  #checksOf(schema: Schema, value: string, depth: number): Check[] {
    return this.#choicesOf(schema).flatMap((choice) => {
      if (choice.properties) return []
      const checks: Check[] = limits.flatMap(([keyword, measure, comparison, problem]) => {
        const limit = choice[keyword]
        if (limit === undefined) return []
        const condition = `${measure}(${value}, ${limit}) ${comparison} ${limit}`
        return [{ condition, problem: problem.replace('#', String(limit)) }]
      })
      if (choice.pattern !== undefined) {
        const condition = `_matches(${value}, ${quote(choice.pattern)})`
        checks.push({ condition, problem: `must match ${choice.pattern}` })
      }
      const checkEach = (child: Schema | boolean | undefined, noun: string): Check[] => {
        if (typeof child !== 'object') return []
        return this.#checksOf(child, `each${depth}`, depth + 1).map(({ condition, problem }) => ({
          condition: `all_true([${condition} for each${depth} in _${noun}(${value})])`,
          problem: `has ${noun} that ${problem.replace(/^has/, 'have')}`,
        }))
      }
      return [
        ...checks,
        ...checkEach(choice.items, 'items'),
        ...checkEach(choice.propertyNames, 'keys'),
        ...checkEach(choice.additionalProperties, 'values'),
      ]
    })
  }

  /** Resolves references and unions to schemas that have at most one type each. */
  #choicesOf(schema: Schema): readonly Schema[] {
    if (schema.$ref) return this.#choicesOf(this.#root.$defs![schema.$ref.split('/').at(-1)!]!)
    if (schema.anyOf) return schema.anyOf.flatMap((choice) => this.#choicesOf(choice))
    const { type } = schema
    return typeof type === 'object' ? type.map((one) => ({ ...schema, type: one })) : [schema]
  }
}

function attributeOf(key: string): string {
  if (keywords.has(key)) return `$${key}`
  return /^[a-z]\w*$/i.test(key) ? key : quote(key)
}

/** In KCL, `${` begins an interpolation. */
function quote(text: string): string {
  return JSON.stringify(text).replaceAll('${', '\\${')
}

function toPascalCase(key: string): string {
  return key.replaceAll(/(?:^|[^a-z\d]+)([a-z\d]?)/gi, (_all, first: string) => first.toUpperCase())
}
