/** The codec of arrays, and the loops that all lists, sets and maps share. */
import { refuse, Refusal, within } from '../errors.ts'
import { isPlainObject, setProperty, type Codec } from '../java-type.ts'
import { Token } from '../stream/dialect.ts'
import { unknownLength, type Input } from '../stream/input.ts'
import type { Output } from '../stream/output.ts'
import { addOrigin } from './origins.ts'

/** Reads the rest of a list that was just opened. */
export function readItems(input: Input, length: number, element: Codec, items: unknown[]): void {
  const { hasEndMarker } = input
  let index = 0
  try {
    for (; length === unknownLength ? input.hasNext() : index < length; index++) {
      items[index] = element.read(input)
    }
  } catch (error) {
    throw within(error, index)
  }
  input.closeList(hasEndMarker)
}

export function writeItems(
  output: Output,
  typeName: string,
  element: Pick<Codec, 'write'>,
  items: readonly unknown[],
): void {
  const { length } = items
  const hasEndMarker = output.openList(typeName, length)
  let index = 0
  try {
    for (; index < length; index++) element.write(output, items[index])
  } catch (error) {
    throw within(error, index)
  }
  output.closeList(hasEndMarker)
}

export function listCodec(typeName: string, element: Codec): Codec {
  const codec: Codec = {
    read(input) {
      const token = input.peek()
      const shared = input.readShared(token, codec)
      if (shared !== undefined) return shared
      if (token !== Token.list) throw input.mismatch('a Java list or array')
      const length = input.openList()
      // An array that grows gets room for 17 items at once. `openList` has checked the length.
      const items: unknown[] = length > 0 ? new Array(length) : []
      input.remember(input.slot, codec, items)
      readItems(input, length, element, items)
      return items
    },
    write(output, value) {
      if (!Array.isArray(value)) throw refuse(value, 'a Java list or array is an array')
      if (!output.writeShared(value, codec)) writeItems(output, typeName, element, value)
    },
  }
  return codec
}

export interface EntryCodecs {
  readonly key: Codec
  readonly element: Codec
}

const unreadKey = Symbol('unread key')

/** A path names an entry by its key if that is simple, and otherwise by its position. */
function withinEntry(error: unknown, key: unknown, index: number): unknown {
  if (typeof key === 'string' || typeof key === 'number') return within(error, key)
  if (typeof key === 'bigint') return within(error, String(key))
  return within(within(error, index), key === unreadKey ? 'keys' : 'values')
}

export type MapTarget = Map<unknown, unknown> | Record<string, unknown>

/** In a plain object, Java's null key is `null` as a string. */
export function addEntry(target: MapTarget, key: unknown, value: unknown): void {
  if (target instanceof Map) {
    if (target.size < target.set(key, value).size) return
  } else {
    const name = (key ?? 'null') as string
    if (key === null) addOrigin(target, { hasNullKey: true })
    if (!Object.hasOwn(target, name)) return setProperty(target, name, value)
  }
  throw new Refusal('occurs twice in the map')
}

/** Reads the rest of a map that was just opened. `keys` gets the keys in their order. */
export function readEntries(
  input: Input,
  codecs: EntryCodecs,
  target: MapTarget,
  keys?: unknown[],
): void {
  let key: unknown = unreadKey
  let index = 0
  try {
    for (; input.hasNext(); index++, key = unreadKey) {
      key = codecs.key.read(input)
      addEntry(target, key, codecs.element.read(input))
      keys?.push(key)
    }
  } catch (error) {
    throw withinEntry(error, key, index)
  }
  input.close()
}

/** As in JSON, a property whose value is undefined is left out. */
export function writeEntries(
  output: Output,
  typeName: string,
  codecs: Readonly<Record<keyof EntryCodecs, Pick<Codec, 'write'>>>,
  source: ReadonlyMap<unknown, unknown> | Record<string, unknown>,
): void {
  const isObject = isPlainObject(source)
  let writtenKey: unknown = unreadKey
  let index = 0
  output.openMap(typeName)
  try {
    for (const [key, value] of isObject ? Object.entries(source) : source) {
      if (isObject && value === undefined) continue
      codecs.key.write(output, key)
      writtenKey = key
      codecs.element.write(output, value)
      writtenKey = unreadKey
      index++
    }
  } catch (error) {
    throw withinEntry(error, writtenKey, index)
  }
  output.closeMap()
}
