/** Builds the HTTP/1.1 heads and trailers that proxy-wasm filters have changed. */
import { HeadParser, type Head } from '@settee/http1/internal'
import type { HeaderPair } from '@settee/wasm/internal/host'
import { formatFields, readResponseFields } from '../http1/output.ts'
import { isSameList, withoutFraming } from './header-lists.ts'

const parser = new HeadParser(2 ** 20)

/**
 * @param fields replace those of `original`.
 * @param method of the client's request.
 * @throws if the result is not a valid head.
 */
export function rebuildHead(
  original: Head,
  status: string,
  fields: readonly HeaderPair[],
  method: string,
): Head {
  const line =
    status === String(original.status)
      ? original.bytes.toString('latin1', original.start, original.lineStartAt(0))
      : `HTTP/1.1 ${status} \r\n`
  const bytes = Buffer.from(`${line}${formatLike(original, fields)}\r\n`, 'latin1')
  return parser.parseResponse(bytes, 0, bytes.length, method)!
}

/**
 * Returns undefined if there are no trailers.
 * @throws if a field is not valid as a trailer.
 */
export function rebuildTrailers(
  original: Head | undefined,
  pairs: readonly HeaderPair[],
): Head | undefined {
  if (pairs.length === 0) return undefined
  if (original !== undefined && isSameList(pairs, readResponseFields(original))) return original
  const bytes = Buffer.from(`${formatLike(original, withoutFraming(pairs))}\r\n`, 'latin1')
  return parser.parseTrailers(bytes, 0, bytes.length)
}

/** Filters see names in lower case. A name that the message had keeps its spelling. */
function formatLike(original: Head | undefined, fields: readonly HeaderPair[]): string {
  const spellings = Array.from({ length: original?.fieldCount ?? 0 }, (_, index) => {
    const start = original!.lineStartAt(index)
    return original!.bytes.toString('latin1', start, start + original!.nameAt(index).length)
  })
  const byName = Map.groupBy(spellings, (name) => name.toLowerCase())
  return formatFields(fields.map(([name, value]) => [byName.get(name)?.shift() ?? name, value]))
}
