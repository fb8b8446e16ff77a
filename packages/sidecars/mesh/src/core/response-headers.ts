/** Applies a route's changes to the headers of a response. */
import type { HeaderChanges } from '../config/model.ts'
import type { Failure } from './failure.ts'

/** They describe the text of a failure, or keep it out of caches. */
const failureHeader = /^(?:content-(?:type|encoding)|x-content-type-options|cache-control|expires)$/

/** @param raw names in lower case and values, in turn. */
export function changeRawHeaders(raw: string[], changes: HeaderChanges | undefined): string[] {
  if (changes === undefined) return raw
  const kept = raw.filter((_, at) => !changes.removed.includes(raw[at - (at % 2)]!))
  return [...kept, ...changes.added.flat()]
}

/** Changes a response that the sidecar gives itself. */
export function changeFailureHeaders(failure: Failure, { removed, added }: HeaderChanges): Failure {
  const { response } = failure
  if (response === undefined)
    return { ...failure, addedHeaders: added.filter(([name]) => !failureHeader.test(name)) }
  // A response has one media type, so an added one replaces that of the answer.
  const replaced = added.some(([name]) => name === 'content-type') ? ['content-type'] : []
  const dropped = new Set([...removed, ...replaced])
  const kept = response.headers.filter(([name]) => !dropped.has(name.toLowerCase()))
  return { ...failure, response: { ...response, headers: [...kept, ...added] } }
}
