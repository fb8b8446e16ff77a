/** The first release's functions for the xid in HTTP headers and gRPC metadata. */
import { currentContext, warnDeprecated } from '@settee/kit/internal'
import { runWithXid } from '../client/propagation-context.ts'

/** @deprecated Use `httpMiddleware` of `@settee/boot`, which reads the headers itself. */
export type ArrivedHeaders =
  | Readonly<Record<string, string | readonly string[] | undefined>>
  | { get(name: string): string | null }

/**
 * The headers plus the xid of the surrounding transaction, if there is one.
 * @deprecated Use `contextHeaders` or `createFetch` of `@settee/boot`.
 */
export function injectXid<Fields extends Readonly<Record<string, unknown>>>(
  headers: Fields,
): Fields | (Fields & { readonly TX_XID: string }) {
  warnDeprecated('injectXid()', 'use contextHeaders() or createFetch() of @settee/boot')
  const { xid } = currentContext()
  return xid === undefined ? headers : { ...headers, TX_XID: xid }
}

/**
 * The xid that a request came with; the first of several.
 * @deprecated Use `httpMiddleware` of `@settee/boot`, then `currentContext().xid`.
 */
export function xidOf(headers: ArrivedHeaders): string | undefined {
  warnDeprecated('xidOf()', 'use httpMiddleware() of @settee/boot, then currentContext().xid')
  return readXid(headers)
}

/**
 * An Express middleware: later handlers join the transaction of the request.
 * @deprecated Use `httpMiddleware` of `@settee/boot`.
 */
export function joinTransaction(
  request: { readonly headers: ArrivedHeaders },
  _response: unknown,
  next: () => void,
): void {
  warnDeprecated('joinTransaction()', 'use httpMiddleware() of @settee/boot')
  // Return nothing: for an asynchronous `next`, runWithXid would return a promise that no code
  // awaits.
  runWithXid(readXid(request.headers), () => {
    next()
  })
}

function readXid(headers: ArrivedHeaders): string | undefined {
  if (typeof headers.get === 'function') return headers.get('TX_XID') ?? undefined
  const value = (headers as Exclude<ArrivedHeaders, { get: unknown }>)['tx_xid']
  return typeof value === 'string' ? value : value?.[0]
}

/** @deprecated Use `Metadata` of `@grpc/grpc-js`. */
export interface GrpcMetadata {
  get(key: string): readonly (string | Uint8Array)[]
  set(key: string, value: string): void
}

/** @deprecated Use `grpcClientInterceptor` of `@settee/boot`, which takes the module itself. */
export interface GrpcModule<Metadata, Listener, NextCall, Call> {
  readonly InterceptingCall: new (
    nextCall: NextCall,
    requester: {
      readonly start: (
        metadata: Metadata,
        listener: Listener,
        next: (metadata: Metadata, listener: Listener) => void,
      ) => void
    },
  ) => Call
}

/** @deprecated Use `grpcClientInterceptor` of `@settee/boot`. */
export function injectXidIntoMetadata(metadata: GrpcMetadata): void {
  warnDeprecated('injectXidIntoMetadata()', 'use grpcClientInterceptor() of @settee/boot')
  writeXid(metadata)
}

/** @deprecated Use `grpcServerInterceptor` of `@settee/boot`. */
export function xidOfMetadata(metadata: Pick<GrpcMetadata, 'get'>): string | undefined {
  warnDeprecated('xidOfMetadata()', 'use grpcServerInterceptor() of @settee/boot')
  const [value] = metadata.get('tx_xid')
  return typeof value === 'string' ? value : undefined
}

/** @deprecated Use `grpcClientInterceptor` of `@settee/boot`. */
export function createXidInterceptor<Metadata extends GrpcMetadata, Listener, Options, Next, Made>(
  grpc: GrpcModule<Metadata, Listener, Next, Made>,
): (options: Options, nextCall: (options: Options) => Next) => Made {
  warnDeprecated('createXidInterceptor()', 'use grpcClientInterceptor() of @settee/boot')
  return (options, nextCall) =>
    new grpc.InterceptingCall(nextCall(options), {
      start(metadata, listener, next) {
        writeXid(metadata)
        next(metadata, listener)
      },
    })
}

function writeXid(metadata: GrpcMetadata): void {
  const { xid } = currentContext()
  if (xid === undefined) return
  metadata.set('tx_xid', xid)
  metadata.set('tx_branch_type', 'AT')
}
