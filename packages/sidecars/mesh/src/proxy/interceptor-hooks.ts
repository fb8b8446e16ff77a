/**
 * The hooks of a program that embeds the proxy. Unlike a filter, an interceptor is trusted with the
 * bytes of requests and responses. It must not read a request after its end, so buffers are reused.
 */
import type { Failure } from '../core/failure.ts'
import type { MeshRequest } from '../core/request.ts'
import type { RawHeaders } from '../http2/streams.ts'

/**
 * They see Bolt, Dubbo and HTTP/2. No method may throw, except `changeFrame`. The classes of the
 * requests call the hooks, so they are type parameters here, and `Interceptor` names them.
 */
export interface InterceptorHooks<Request = MeshRequest, Frame = Request, Stream = Request> {
  /** Sees a well-formed request before it starts, and may change it. Returns why it is refused. */
  onRequest(request: Frame | Stream): Failure | undefined
  /** Sees each part of an HTTP/2 body. Returns why the request must end. */
  onRequestData(request: Request, chunk: Buffer): Failure | undefined
  /** Sees each part of the body of an HTTP/2 response. */
  onResponseData?(request: Request, chunk: Buffer): void
  /** The name under which the resolver finds the endpoints for a request. */
  clusterNameOf(request: Request): string
  /**
   * Returns a replacement for a response frame, which need only be valid until the next call.
   * @throws if the response must not be forwarded.
   */
  changeFrame(request: Frame, bytes: Buffer, start: number, end: number): Buffer | undefined
  /** Returns the head or the trailers of a response to forward. */
  changeHeaders(request: Request, headers: RawHeaders): RawHeaders
  /** With a promise, the caller gets the end of the response only afterwards, or else the failure. */
  delayResponse(request: Request): Promise<Failure | undefined> | undefined
  /** Returns what the caller learns of a failure. */
  explain(request: Request, failure: Failure): Failure
  /** Called once for each request, also for a malformed one. */
  onEnd(request: Request, durationMs: number, failure?: Failure, isCancelled?: boolean): void
}
