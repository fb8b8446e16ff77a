/**
 * Collections that Java replaces with an object before it writes them, in the final format: Guava's
 * immutable collections, and `EnumSet`.
 */
import { quote, Refusal, within } from '../errors.ts'
import type { Codec } from '../java-type.ts'
import type { Input } from '../stream/input.ts'
import type { Output } from '../stream/output.ts'
import { listCodec } from './collections.ts'
import type { Origin } from './origins.ts'
import { intCodec } from './scalars.ts'
import { untypedCodec } from './untyped.ts'

const guava = 'com.google.common.collect.'
const guavaForm =
  /^com\.google\.common\.collect\.(?:Regular)?Immutable(?:As|Bi|Enum|Sorted)?(List|Set|Multiset|Map)\$(?:Enum)?SerializedForm$/
const enumSetForm =
  /^(java\.util\.EnumSet\$SerializationProxy|(com\.alibaba\.)?com\.caucho\.hessian\.io\.EnumSetHandler)$/
const writableClass =
  /^com\.google\.common\.collect\.Immutable(Collection|List|Multiset|(Sorted)?Set|(Bi|Sorted)?Map)$/
const naturalOrder = `${guava}NaturalOrdering`
const countsCodec = listCodec('[int', intCodec)

/** What an object of this class stands for; undefined if it is no replaced collection. */
export function findReplacedKind(className = ''): 'list' | 'map' | undefined {
  const name = guavaForm.exec(className)?.[1]
  if (name === 'Map') return 'map'
  return name !== undefined || enumSetForm.test(className) ? 'list' : undefined
}

/** The codecs for the fields of a replacement. Its keys are absent unless it is a map. */
export interface FormCodecs {
  /** Of an `Object[]` of the keys. */
  readonly keys?: Codec
  /** Of an `Object[]` of the items or values. */
  readonly items: Codec
  /** Of the collection to which the replacement delegates. */
  readonly delegate: Codec
}

export interface Content {
  readonly keys: readonly unknown[]
  readonly items: readonly unknown[]
  readonly comparator?: unknown
}

/** Reads an object for which {@link findReplacedKind} has a result. */
export function readReplaced(input: Input, codecs: FormCodecs): Content {
  const { className, fieldNames } = input.openObject()
  const parts = new Map<string, unknown>()
  for (const name of fieldNames) {
    const [part, codec] = findPart(name, codecs)
    try {
      parts.set(part, codec === undefined ? input.skip() : codec.read(input))
    } catch (error) {
      throw within(error, name)
    }
  }
  input.close()
  const delegate = parts.get('delegate')
  const isMap = delegate instanceof Map
  const keys = (isMap ? [...delegate.keys()] : (parts.get('keys') ?? [])) as unknown[]
  const items = isMap ? [...delegate.values()] : (delegate ?? parts.get('items'))
  const counts = parts.get('counts') as number[] | undefined
  const isComplete =
    Array.isArray(items) &&
    (codecs.keys === undefined || keys.length === items.length) &&
    (counts === undefined || (counts.length === items.length && counts.every((one) => one > 0)))
  if (!isComplete) throw new Refusal(`is a ${quote(className)} whose fields do not fit together`)
  // The items are copied, and many replacements may refer to the same array.
  input.spend(counts?.reduce((sum, count) => sum + count, 0) ?? items.length)
  const repeat = (item: unknown, at: number): unknown[] => new Array(counts![at]).fill(item)
  const comparator = parts.get('comparator')
  return { keys, items: counts === undefined ? items : items.flatMap(repeat), comparator }
}

function findPart(fieldName: string, codecs: FormCodecs): [part: string, Codec | undefined] {
  if (/^(elements|objects|values)$/.test(fieldName)) return ['items', codecs.items]
  if (/^(delegate|collection)$/.test(fieldName)) return ['delegate', codecs.delegate]
  if (fieldName === 'keys') return ['keys', codecs.keys]
  if (fieldName === 'counts') return ['counts', countsCodec]
  return fieldName === 'comparator' ? ['comparator', untypedCodec] : ['', undefined]
}

/**
 * The class of Guava as which a collection must be written: the declared one, or one that keeps the
 * comparator, which a `TreeSet` or a `TreeMap` would lose.
 */
export function findGuavaClass(declaredName: string, origin?: Origin): string | undefined {
  if (writableClass.test(declaredName)) return declaredName.replace(/Collection$/, 'List')
  const comparator = origin?.comparator as { $class?: string } | null | undefined
  if ((comparator?.$class ?? naturalOrder) === naturalOrder) return undefined
  const kind = /^java\.util\.(?:Sorted|Navigable)(Set|Map)$/.exec(declaredName)?.[1]
  return kind && `${guava}ImmutableSorted${kind}`
}

export function writeReplaced(
  output: Output,
  className: string,
  codecs: FormCodecs,
  { keys, items, comparator }: Content,
): void {
  const fields: [name: string, Codec, unknown][] = []
  if (className.includes('Sorted')) {
    fields.push(['comparator', untypedCodec, comparator ?? { $class: naturalOrder }])
  }
  if (codecs.keys === undefined) fields.push(['elements', codecs.items, items])
  else fields.push(['keys', codecs.keys, keys], ['values', codecs.items, items])
  // Guava adds up the counts of equal elements.
  if (className.endsWith('Multiset')) fields.push(['counts', countsCodec, items.map(() => 1)])
  const fieldNames = fields.map(([name]) => name)
  output.openObject(output.findClass(`${className}$SerializedForm`, fieldNames))
  for (const [, codec, value] of fields) codec.write(output, value)
  output.closeObject()
}
