/** Carries the xid and the trace between the runtime and its application. */
import type { IncomingHttpHeaders } from 'node:http'
import {
  currentContext,
  headerText,
  maxXidLength,
  readTrace,
  writeTrace,
  type RequestContext,
} from '@settee/kit/internal'
import { badRequest } from '../errors.ts'
import { contextOfXid } from '../invocation/joined-invocations.ts'

/**
 * The first name is Seata's. The second exists because many web servers, such as gunicorn, drop a
 * header whose name has an underscore.
 */
const xidHeaders = ['tx_xid', 'tx-xid'] as const

/**
 * Returns the xid in headers or in the metadata of a request, or undefined.
 * @throws SETTEE_RUNTIME_BAD_REQUEST, because work must not silently run outside its transaction.
 */
export function readXid(headers: IncomingHttpHeaders): string | undefined {
  const text = headerText(headers, 'tx_xid') || headerText(headers, 'tx-xid')
  if (text === '') return undefined
  // A WSGI server may join both headers into one value.
  const [xid = '', ...others] = text.split(',').map((one) => one.trim())
  if (xid.length <= maxXidLength && /^\S+:\d+$/.test(xid) && others.every((one) => one === xid))
    return xid
  throw badRequest(`the header tx-xid must be one xid, not ${JSON.stringify(text.slice(0, 200))}`)
}

/** Returns the context in which a request of the application runs. */
export function readContext(headers: IncomingHttpHeaders): RequestContext {
  const trace = readTrace(headers)
  const xid = readXid(headers)
  return xid === undefined ? trace : { ...trace, ...contextOfXid(xid) }
}

/** Returns the headers that give the current context to the application. */
export function writeContext(carrier: 'http' | 'grpc'): Record<string, string> {
  const context = currentContext()
  const headers = writeTrace(context, carrier)
  if (context.xid !== undefined) for (const name of xidHeaders) headers[name] = context.xid
  return headers
}
