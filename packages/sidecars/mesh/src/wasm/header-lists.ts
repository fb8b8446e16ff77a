/** Compares, joins and cleans the lists of headers that proxy-wasm filters see and leave. */
import type { HeaderPair } from '@settee/wasm/internal/host'

const framingHeader =
  /^(?::.*|content-length|transfer-encoding|(?:proxy-)?connection|keep-alive|upgrade|te|http2-settings|settee-not-executed)$/

/** The sidecar frames every message itself. */
export function withoutFraming(headers: readonly HeaderPair[]): HeaderPair[] {
  return headers.filter(([name]) => !framingHeader.test(name))
}

/** Like {@link withoutFraming}, but `content-length` stays in its place and gets this value. */
export function withLength(headers: readonly HeaderPair[], length?: string): HeaderPair[] {
  const fields = withoutFraming(headers)
  if (length === undefined) return fields
  const index = headers.findIndex(([name]) => name === 'content-length')
  const at = index < 0 ? fields.length : withoutFraming(headers.slice(0, index)).length
  return fields.toSpliced(at, 0, ['content-length', length])
}

export function isSameList(left: readonly HeaderPair[], right: readonly HeaderPair[]): boolean {
  if (left.length !== right.length) return false
  return left.every(([name, value], at) => name === right[at]![0] && value === right[at]![1])
}

export function joinValues(pairs: readonly HeaderPair[]): Map<string, string> {
  const values = new Map<string, string>()
  for (const [name, value] of pairs) {
    const separator = name === 'cookie' ? '; ' : ', '
    values.set(name, values.has(name) ? values.get(name) + separator + value : value)
  }
  return values
}
