/** Reads the text of a value, which may have tags for types that JSON lacks, one level at a time. */

/** Parsed JSON, and whether its objects can be tags. */
export interface RawValue {
  readonly json: unknown
  readonly hasTags: boolean
}

export type ValueNode =
  /** `isString` marks a user's text, which is shown in quotes. */
  | { readonly text: string; readonly isString?: true }
  | { readonly title: string; readonly size: number; childAt(index: number): [string, RawValue] }

export function parseValue(text: string): RawValue {
  const hasTags = text.startsWith('~')
  return { json: JSON.parse(hasTags ? text.slice(1) : text) as unknown, hasTags }
}

export function toNode({ json, hasTags }: RawValue): ValueNode {
  if (typeof json === 'string') return { text: json, isString: true }
  if (typeof json !== 'object' || json === null) return { text: String(json) }
  if (Array.isArray(json)) return listNode(`[${json.length}]`, json, hasTags)
  const keys = Object.keys(json)
  const tagged =
    hasTags && keys.length === 1 ? readTag(keys[0]!, Object.values(json)[0]) : undefined
  return tagged ?? objectNode(json, keys, hasTags)
}

function readTag(tag: string, content: unknown): ValueNode | undefined {
  const [text, items] = [content as string, content as unknown[]]
  switch (tag) {
    case '$date':
      return { text: content === null ? 'Invalid Date' : new Date(Number(content)).toISOString() }
    case '$bigint':
      return { text: `${text.startsWith('-') ? '-' : ''}${BigInt(`0x${text.replace('-', '')}`)}n` }
    case '$number':
      return { text }
    case '$undefined':
      return { text: 'undefined' }
    case '$buffer':
    case '$bytes':
      return { text: `base64:${text}` }
    case '$set':
      return listNode(`Set(${items.length})`, items, true)
    case '$map':
      return listNode(`Map(${items.length})`, items, true)
    case '$object':
      return objectNode(content as object, Object.keys(content as object), true)
    default:
      return undefined
  }
}

function listNode(title: string, items: readonly unknown[], hasTags: boolean): ValueNode {
  return { title, size: items.length, childAt: (i) => [String(i), { json: items[i], hasTags }] }
}

function objectNode(object: object, keys: readonly string[], hasTags: boolean): ValueNode {
  const childAt = (i: number): [string, RawValue] => [
    keys[i]!,
    { json: Reflect.get(object, keys[i]!), hasTags },
  ]
  return { title: `{${keys.length}}`, size: keys.length, childAt }
}
