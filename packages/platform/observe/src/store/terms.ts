/**
 * The search index of traces. Each searchable text is hashed to a 32-bit term, and each block of
 * traces stores the sorted set of its terms, usually a few hundred. A query reads only the blocks
 * that contain its terms. Hashes can collide, so every candidate trace is checked against the
 * query.
 */
import { fnv1a, includesSorted } from '@settee/kit/internal'
import type { TraceSpan } from '../api.ts'

/** Longer values, such as SQL statements, are not indexed. */
const maxTermLength = 256

const seeds = {
  service: fnv1a('service\n'),
  name: fnv1a('name\n'),
  value: fnv1a('value\n'),
  slow: fnv1a('slow\n'),
  failed: fnv1a('failed\n'),
}

export const failedTerm = seeds.failed
export const serviceTerm = (service: string): number => fnv1a(service, seeds.service)
export const nameTerm = (name: string): number => fnv1a(name, seeds.name)
/**
 * The term of a value or of `name=value`. A search for `a=b` could mean either, so both get the
 * same hash.
 */
export const valueTerm = (value: string): number =>
  value.includes('=') ? fnv1a(value) : fnv1a(value, seeds.value)
const attributeTerm = (name: string, value: string): number => fnv1a(value, fnv1a('=', fnv1a(name)))

/** Powers of two from 64 ms to 18 hours. A trace has the term of each threshold that it reached. */
const slowThresholds = { first: 6, last: 26 }

/** Returns the term of traces that took about `durationMs` or longer, or undefined below 64 ms. */
export function slowTerm(durationMs: number): number | undefined {
  const exponent = Math.min(Math.floor(Math.log2(durationMs)), slowThresholds.last)
  return exponent < slowThresholds.first ? undefined : fnv1a(String(exponent), seeds.slow)
}

/** Adds the search terms of a trace to `terms`. */
export function addTerms(
  terms: Set<number>,
  spans: readonly TraceSpan[],
  durationMs: number,
): void {
  for (
    let exponent = slowThresholds.first;
    exponent <= slowThresholds.last && 2 ** exponent <= durationMs;
    exponent++
  ) {
    terms.add(fnv1a(String(exponent), seeds.slow))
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

export function hasTerms(sortedTerms: Uint32Array, requiredTerms: readonly number[]): boolean {
  return requiredTerms.every((term) => includesSorted(sortedTerms, term))
}
