/** The codecs of lists, sets and maps that have a declared class, such as `java.util.List`. */
import { types } from 'node:util'
import { refuse, within } from '../errors.ts'
import { isPlainObject, type Codec } from '../java-type.ts'
import { Token } from '../stream/dialect.ts'
import type { Input } from '../stream/input.ts'
import type { Output } from '../stream/output.ts'
import { chooseClass, defaultClassOf, isKeptClass } from './collection-classes.ts'
import { addEntry, readEntries, readItems, writeEntries, writeItems } from './collections.ts'
import type { EntryCodecs, MapTarget } from './collections.ts'
import { addOrigin, findOrigin, listJavaEntries } from './origins.ts'
import { findGuavaClass, findReplacedKind } from './replaced-collections.ts'
import { readReplaced, writeReplaced, type FormCodecs } from './replaced-collections.ts'

const objectArray = '[object'

/** What the codecs of lists and sets share. */
abstract class ItemsCodec implements Codec {
  readonly #className: string
  readonly #typeName: string
  readonly #element: Codec
  readonly #isGuava: boolean
  #formCodecs: FormCodecs | undefined

  constructor(className: string, element: Codec) {
    this.#className = className
    this.#typeName = defaultClassOf(className)
    this.#element = element
    this.#isGuava = findGuavaClass(className) !== undefined
  }

  abstract read(input: Input): unknown
  abstract write(output: Output, value: unknown): void

  get #form(): FormCodecs {
    if (this.#formCodecs !== undefined) return this.#formCodecs
    const items = new ListCodec(objectArray, this.#element)
    return (this.#formCodecs = { items, delegate: items })
  }

  /** Returns the items of the next value. Without a `set`, the array stands for that value. */
  protected readAll(input: Input, expected: string, set?: Set<unknown>): unknown[] {
    if (input.peek() !== Token.list) return this.#readReplaced(input, expected, set)
    const length = input.openList()
    const { typeName: className } = input
    // An array that grows gets room for 17 items at once. `openList` has checked the length.
    const items: unknown[] = length > 0 ? new Array(length) : []
    input.remember(input.slot, this, set ?? items)
    readItems(input, length, this.#element, items)
    if (className === this.#typeName || className === '') return items
    if (set !== undefined || isKeptClass(className)) {
      addOrigin(set ?? items, { className, keys: [...items] })
    }
    return items
  }

  #readReplaced(input: Input, expected: string, set?: Set<unknown>): unknown[] {
    const className = input.peekClass()?.className ?? ''
    if (findReplacedKind(className) !== 'list') throw input.mismatch(expected)
    const slot = input.nextSlot
    const content = readReplaced(input, this.#form)
    const items = [...content.items]
    input.remember(slot, this, set ?? items)
    addOrigin(set ?? items, { className, comparator: content.comparator })
    return items
  }

  protected writeFrom(output: Output, source: object, items: readonly unknown[]): void {
    const origin = findOrigin(source)
    if (origin === undefined && !this.#isGuava) {
      return writeItems(output, this.#typeName, this.#element, items)
    }
    const guavaClass = output.isDraft ? undefined : findGuavaClass(this.#className, origin)
    if (guavaClass === undefined) {
      const typeName = chooseClass(this.#className, source, origin ?? {})
      return writeItems(output, typeName, this.#element, items)
    }
    const content = { keys: [], items: [...items], comparator: origin?.comparator }
    writeReplaced(output, guavaClass, this.#form, content)
  }
}

export class ListCodec extends ItemsCodec {
  read(input: Input): unknown {
    return input.readShared(input.peek(), this) ?? this.readAll(input, 'a Java list or array')
  }

  write(output: Output, value: unknown): void {
    if (!Array.isArray(value)) throw refuse(value, 'a Java list or array is an array')
    if (!output.writeShared(value, this)) this.writeFrom(output, value, value)
  }
}

export class SetCodec extends ItemsCodec {
  read(input: Input): unknown {
    const shared = input.readShared(input.peek(), this)
    if (shared !== undefined) return shared
    const set = new Set<unknown>()
    for (const [index, item] of this.readAll(input, 'a Java Set', set).entries()) {
      if (set.add(item).size === index) throw within(refuse(item, 'the set already has it'), index)
    }
    return set
  }

  write(output: Output, value: unknown): void {
    if (!types.isSet(value)) throw refuse(value, 'a Java Set is a Set')
    if (!output.writeShared(value, this)) this.writeFrom(output, value, [...value])
  }
}

export class MapCodec implements Codec {
  readonly #className: string
  readonly #typeName: string
  readonly #codecs: EntryCodecs
  readonly #readsObject: boolean
  readonly #isGuava: boolean
  #formCodecs: FormCodecs | undefined

  constructor(className: string, codecs: EntryCodecs, readsObject: boolean) {
    this.#className = className
    this.#typeName = defaultClassOf(className)
    this.#codecs = codecs
    this.#readsObject = readsObject
    this.#isGuava = findGuavaClass(className) !== undefined
  }

  get #form(): FormCodecs {
    return (this.#formCodecs ??= {
      keys: new ListCodec(objectArray, this.#codecs.key),
      items: new ListCodec(objectArray, this.#codecs.element),
      delegate: new MapCodec('java.util.Map', this.#codecs, false),
    })
  }

  read(input: Input): unknown {
    const token = input.peek()
    const shared = input.readShared(token, this)
    if (shared !== undefined) return shared
    const target = this.#readsObject ? {} : new Map<unknown, unknown>()
    if (token !== Token.map) return this.#readReplaced(input, target)
    input.openMap()
    const { typeName: className } = input
    input.remember(input.slot, this, target)
    const keys = className === '' || className === 'java.util.HashMap' ? undefined : []
    readEntries(input, this.#codecs, target, keys)
    if (keys !== undefined) addOrigin(target, { className, keys })
    return target
  }

  #readReplaced(input: Input, target: MapTarget): unknown {
    const className = input.peekClass()?.className ?? ''
    if (findReplacedKind(className) !== 'map') throw input.mismatch('a Java Map')
    const slot = input.nextSlot
    const { keys, items, comparator } = readReplaced(input, this.#form)
    for (const [index, key] of keys.entries()) addEntry(target, key, items[index])
    input.remember(slot, this, target)
    addOrigin(target, { className, keys: [...keys], comparator })
    return target
  }

  write(output: Output, value: unknown): void {
    if (!isPlainObject(value) && !types.isMap(value)) {
      throw refuse(value, 'a Java Map is a Map or a plain object')
    }
    if (output.writeShared(value, this)) return
    const origin = findOrigin(value)
    if (origin === undefined && !this.#isGuava) {
      return writeEntries(output, this.#typeName, this.#codecs, value)
    }
    const map = types.isMap(value) ? value : new Map(listJavaEntries(value))
    const guavaClass = output.isDraft ? undefined : findGuavaClass(this.#className, origin)
    if (guavaClass === undefined) {
      const typeName = chooseClass(this.#className, value, origin ?? {})
      return writeEntries(output, typeName, this.#codecs, map)
    }
    const { comparator } = origin ?? {}
    const content = { keys: [...map.keys()], items: [...map.values()], comparator }
    writeReplaced(output, guavaClass, this.#form, content)
  }
}
