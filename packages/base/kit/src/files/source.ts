/** What the JSON parser and the YAML parser share: positions, objects and the limit of nesting. */
import { createRequire } from 'node:module'
import { badFile } from './text.ts'

/** The deepest allowed nesting of objects and lists. */
const maxDepth = 100

export type Fields = Record<string, unknown>

/** A text that is being parsed. Its lines end with a line feed. */
export class Source {
  readonly text: string
  /** The top-level YAML keys `x-…` that exist to define anchors, with their values. */
  readonly anchorFields: Fields = {}
  readonly #origin: string
  readonly #keyOffsets = new WeakMap<object, Map<string, number>>()
  #lineStarts: readonly number[] | undefined

  constructor(text: string, origin: string) {
    this.text = text.replace(/^\uFEFF+/, '').replaceAll(/\r\n?/g, '\n')
    this.#origin = origin
  }

  /** `FILE:LINE:COLUMN`, which editors and terminals can open. */
  positionAt(offset: number): string {
    this.#lineStarts ??= [0, ...Array.from(this.text.matchAll(/\n/g), ({ index }) => index + 1)]
    const line = this.#lineStarts.findLastIndex((start) => start <= offset)
    return `${this.#origin}:${line + 1}:${offset - this.#lineStarts[line]! + 1}`
  }

  /**
   * Returns the position of a key of a parsed object. For any other object it returns only the file
   * name.
   */
  positionOf(fields: object, key: string): string {
    const offset = this.#keyOffsets.get(fields)?.get(key)
    return offset === undefined ? this.#origin : this.positionAt(offset)
  }

  refuse(offset: number, problem: string): never {
    throw badFile(this.positionAt(offset), problem)
  }

  checkDepth(depth: number, offset: number): void {
    if (depth > maxDepth) this.refuse(offset, `the nesting is deeper than ${maxDepth} levels`)
  }

  /** Adds a field, and refuses a duplicate key. */
  addField(fields: Fields, key: string, value: unknown, offset: number): void {
    const offsets = this.#keyOffsets.get(fields) ?? new Map<string, number>()
    if (offsets.has(key)) {
      const name = JSON.stringify(key.slice(0, 200))
      const first = this.positionOf(fields, key).split(':').at(-2)
      this.refuse(offset, `the key ${name} is given twice, first on line ${first}; remove one`)
    }
    this.#keyOffsets.set(fields, offsets.set(key, offset))
    // Define the property instead of assigning it, because an assignment to `__proto__` would
    // change the prototype.
    const property = { value, enumerable: true, writable: true, configurable: true }
    Object.defineProperty(fields, key, property)
  }
}

let requireFromKit: NodeJS.Require | undefined

/** Loads a parser at its first use, so that a process that reads no file does not pay for it. */
export function loadParser(name: 'jsonc-parser' | 'yaml'): unknown {
  requireFromKit ??= createRequire(import.meta.url)
  return requireFromKit(name)
}
