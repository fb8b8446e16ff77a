/** Bounds the conversion of a value to JSON, which repeats every shared part and has no cycles. */
import { Refusal, within } from '../errors.ts'
import { setProperty } from '../java-type.ts'
import { limitExceeded, resolveLimits, type HessianLimits, type Limits } from '../limits.ts'

export class Traversal {
  readonly limits: Limits
  readonly #ancestors = new Set<object>()
  #elements = 0
  #bytes = 0

  constructor(limits: HessianLimits | undefined) {
    this.limits = resolveLimits(limits)
  }

  /** Counts `value`, and calls `convert` while `value` is an ancestor. */
  visit(value: unknown, convert: () => unknown): unknown {
    const limits = this.limits
    if (++this.#elements > limits.maxElements) throw limitExceeded(limits, 'maxElements')
    if (typeof value !== 'object' || value === null) return this.#count(convert())
    if (this.#ancestors.has(value)) throw new Refusal('contains itself, which JSON cannot express')
    if (this.#ancestors.size > limits.maxDepth) throw limitExceeded(limits, 'maxDepth')
    this.#ancestors.add(value)
    const result = convert()
    this.#ancestors.delete(value)
    return this.#count(result)
  }

  /** Like {@link mapFields}, and counts the names, which JSON repeats for every object. */
  mapFields(
    entries: Iterable<readonly [string, unknown]>,
    convert: (value: unknown, key: string) => unknown,
  ): Record<string, unknown> {
    return mapFields(entries, (value, key) => convert(value, this.#count(key)))
  }

  countBytes(size: number): void {
    this.#bytes += size
    if (this.#bytes > this.limits.maxBytes) throw limitExceeded(this.limits, 'maxBytes')
  }

  #count<Result>(result: Result): Result {
    if (typeof result === 'string') this.countBytes(result.length)
    return result
  }
}

export function mapItems<Item, Result>(
  items: Iterable<Item>,
  convert: (item: Item, index: number) => Result,
): Result[] {
  return Array.from(items, (item, index) => {
    try {
      return convert(item, index)
    } catch (error) {
      throw within(error, index)
    }
  })
}

export function mapFields(
  entries: Iterable<readonly [string, unknown]>,
  convert: (value: unknown, key: string) => unknown,
): Record<string, unknown> {
  const fields: Record<string, unknown> = {}
  for (const [key, value] of entries) {
    try {
      setProperty(fields, key, convert(value, key))
    } catch (error) {
      throw within(error, key)
    }
  }
  return fields
}

export function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64')
}
