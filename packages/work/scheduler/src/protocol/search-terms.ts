/** What a search finds a firing by: its attributes, and the business key under which it was started. */
import { businessKeyName, currentBusinessKey, readTrace } from '@settee/kit/internal'
import { keepAttributes, readAttributes, readHeaders, type Attributes } from './attributes.ts'

/** The name under which indexes have the business key. No attribute can have it. @format */
export const businessKeyTerm = '$businessKey'

const marker = `${businessKeyName}=`

/** Never throws. */
export function readBusinessKey(trace: string): string | undefined {
  if (!trace.includes(marker)) return undefined
  const { baggage } = readHeaders(trace)
  return typeof baggage === 'string' ? currentBusinessKey(readTrace({ baggage })) : undefined
}

/** Returns the terms for an index. A business key that is the firing's id needs no term. */
export function readSearchTerms({
  key,
  trace,
}: Record<'key' | 'trace', string>): Attributes | undefined {
  const [attributes, businessKey = key] = [readAttributes(trace), readBusinessKey(trace)]
  return businessKey === key ? attributes : { ...attributes, [businessKeyTerm]: businessKey }
}

export function matchesTerms(trace: string, wanted: Attributes): boolean {
  return Object.entries(wanted).every(([name, value]) =>
    name === businessKeyTerm
      ? readBusinessKey(trace) === value
      : trace.includes(JSON.stringify(value)) && readAttributes(trace)?.[name] === value,
  )
}

/** Returns the headers without anything but the search terms. An ended firing keeps these. */
export function keepSearchTerms(trace: string): string {
  const [attributes, key] = [keepAttributes(trace), readBusinessKey(trace)]
  if (key === undefined) return attributes
  const baggage = marker + encodeURIComponent(key.toWellFormed())
  return JSON.stringify({ ...readHeaders(attributes), baggage })
}
