/**
 * What traces are found by. A text becomes a number of 32 bits, and a block of traces has the sorted list
 * of its numbers, each once: a look at some hundred tells whether the block is worth reading. Two texts
 * may have the same number, so whoever finds a trace looks at it before he shows it.
 */
import type { TraceSpan } from '../api.ts'

/** Longer texts, such as statements, are not searched for. */
const maxTermLength = 256

/** FNV-1a over UTF-16 units: fast, and the same in every process. */
export function hashText(text: string, seed = 0x811c9dc5): number {
  let hash = seed
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash >>> 0
}

const seeds = {
  service: hashText('service\n'),
  name: hashText('name\n'),
  value: hashText('value\n'),
  slow: hashText('slow\n'),
  failed: hashText('failed\n'),
}

export const failedTerm = seeds.failed
export const serviceTerm = (service: string): number => hashText(service, seeds.service)
export const nameTerm = (name: string): number => hashText(name, seeds.name)
/** Of a value, or of `name=value`: nobody can tell which of them `a=b` is. */
export const valueTerm = (value: string): number =>
  value.includes('=') ? hashText(value) : hashText(value, seeds.value)
const attributeTerm = (name: string, value: string): number => hashText(value, hashText(`${name}=`))

/** From 64 ms to 18 hours, doubling: a trace has the term of each time that it has taken. */
const slowClasses = { first: 6, last: 26 }

/** The term of all traces that took about `durationMs` or longer; undefined when nearly all have. */
export function slowTerm(durationMs: number): number | undefined {
  const step = Math.min(Math.floor(Math.log2(durationMs)), slowClasses.last)
  return step < slowClasses.first ? undefined : hashText(String(step), seeds.slow)
}

/** Adds what is searched for in a trace. */
export function addTerms(
  terms: Set<number>,
  spans: readonly TraceSpan[],
  durationMs: number,
): void {
  for (let step = slowClasses.first; step <= slowClasses.last && 2 ** step <= durationMs; step++) {
    terms.add(hashText(String(step), seeds.slow))
  }
  for (const { service, name, error, attributes } of spans) {
    terms.add(serviceTerm(service))
    terms.add(nameTerm(name))
    if (error !== '') terms.add(failedTerm)
    for (const key in attributes) {
      const value = attributes[key]!
      const text = String(value)
      if (text.length > maxTermLength) continue
      terms.add(attributeTerm(key, text))
      if (typeof value === 'string') terms.add(valueTerm(text))
    }
  }
}

export function hasTerms(sorted: Uint32Array, wanted: readonly number[]): boolean {
  return wanted.every((term) => {
    let low = 0
    let high = sorted.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (sorted[middle]! < term) low = middle + 1
      else high = middle
    }
    return sorted[low] === term
  })
}
