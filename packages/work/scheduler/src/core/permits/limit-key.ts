/** Reads the key under which a firing takes its turn at a limit. */
import { readHeaders } from '../../protocol/attributes.ts'
import { limitKeyHeader, maxLimitKeyLength } from '../../protocol/limit.ts'

export function readLimitKey(trace: string): string {
  const header = trace.includes(limitKeyHeader) ? readHeaders(trace)[limitKeyHeader] : undefined
  return typeof header === 'string' ? header.slice(0, maxLimitKeyLength).toWellFormed() : ''
}
