/**
 * Follows a request through the routers of Express. Express has no hook between matching a route
 * and calling its handlers, so this file wraps the two methods of its `Layer` class that call
 * middleware. The wrappers do nothing for a request that has not passed `setteeExpress`.
 */
import type { IncomingMessage, ServerResponse } from 'node:http'
import { unescape } from 'node:querystring'
import { callWithContext } from '@settee/kit/internal'
import { badOption } from './options.ts'
import { expressExchangeOf, type ExpressExchange, type Mount } from './express-exchange.ts'

export type Next = (error?: unknown) => void

/** The members of Express's request that the adapter uses. */
interface RoutedRequest extends IncomingMessage {
  readonly baseUrl: string
  readonly params: Readonly<Record<string, unknown>>
}

/** A middleware, a mounted router, a route, or one handler of a route. */
interface Layer {
  readonly handle: (request: RoutedRequest, response: ServerResponse, next: Next) => unknown
  readonly route?: {
    readonly path: unknown
    readonly methods: Readonly<Record<string, boolean>>
    readonly stack: readonly Layer[]
  }
  /** Of a route's handler, in lower case; undefined for all methods. */
  readonly method?: string | undefined
  /** True for a middleware without a path. */
  readonly slash: boolean
  /** The path that the layer was added with; since Express 5.3. */
  readonly rawPath?: string | RegExp | readonly string[]
}

type HandleRequest = (this: Layer, ...call: Parameters<Layer['handle']>) => void
type HandleError = (this: Layer, error: unknown, ...call: Parameters<Layer['handle']>) => void

interface LayerPrototype {
  handleRequest: HandleRequest
  handleError: HandleError
}

const wrappedPrototypes = new WeakSet<LayerPrototype>()

/** @param anyLayer any layer of the application, because Express does not export the class. */
export function wrapLayers(anyLayer: object): void {
  const prototype = Object.getPrototypeOf(anyLayer) as LayerPrototype
  if (wrappedPrototypes.has(prototype)) return
  const { handleRequest, handleError } = prototype
  if (typeof handleRequest !== 'function' || typeof handleError !== 'function') {
    throw badOption('setteeExpress does not know the router of this Express; use Express 5')
  }
  wrappedPrototypes.add(prototype)
  prototype.handleRequest = function (request, response, next) {
    const exchange = expressExchangeOf(request)
    if (exchange === undefined) return handleRequest.call(this, request, response, next)
    callWithContext(exchange.request.restoreContext(), () => {
      if (this.route !== undefined) {
        enterRoute(this.route, exchange, request, () =>
          handleRequest.call(this, request, response, next),
        )
      } else if ('method' in this) {
        const refusal = this === exchange.handlerLayer && exchange.request.findUnjoinedRefusal()
        if (refusal) exchange.sendError(refusal)
        else handleRequest.call(watchedLayerOf(this), request, response, next)
      } else {
        const leave = this.slash ? next : enterMount(this, exchange, request, next)
        exchange.callHandler(() => handleRequest.call(this, request, response, leave))
      }
    })
  }
  prototype.handleError = function (error, request, response, next) {
    const served = expressExchangeOf(request)?.request
    if (served === undefined) return handleError.call(this, error, request, response, next)
    served.recordError(error)
    callWithContext(served.restoreContext(), () =>
      handleError.call(this, error, request, response, next),
    )
  }
}

function enterRoute(
  { path, methods, stack }: NonNullable<Layer['route']>,
  exchange: ExpressExchange,
  { params }: RoutedRequest,
  dispatch: () => void,
): void {
  const { method } = exchange.request
  // Express offers a HEAD request also to the routes that have no handler for it.
  if (method === 'HEAD' && !(methods['get'] ?? methods['head'] ?? methods['_all']))
    return dispatch()
  const { mount, request } = exchange
  if (request.ignoresXid && !exchange.mayIgnoreXid)
    exchange.handlerLayer = findHandler(stack, method)
  request.setPattern(mount === undefined ? String(path) : joinPaths(mount.pattern, String(path)))
  request.admit(mount === undefined ? params : { ...mount.params, ...params }, (refusal) =>
    refusal === undefined ? dispatch() : exchange.sendError(refusal),
  )
}

function findHandler(stack: readonly Layer[], method: string): Layer | undefined {
  const name = method.toLowerCase()
  const layer = stack.findLast((one) => (one.method ?? name) === name && one.handle.length < 4)
  // A route such as `app.all('/internal/*path', trustsCaller)` only prepares the following ones.
  return layer?.handle.name === 'trustsCaller' ? undefined : layer
}

/** Adds the path of a layer to the patterns of the routes below it. Returns the `next` that undoes this. */
function enterMount(
  layer: Layer,
  exchange: ExpressExchange,
  request: RoutedRequest,
  next: Next,
): Next {
  const outer = exchange.mount
  const path = layer.rawPath === undefined ? guessPath(request, outer) : String(layer.rawPath)
  exchange.mount = {
    pattern: joinPaths(outer?.pattern ?? '', path.replace(/\/$/, '')),
    params: { ...outer?.params, ...request.params },
    baseUrl: request.baseUrl,
  }
  return (error) => {
    exchange.mount = outer
    next(error)
  }
}

/**
 * Express before 5.3 forgets the path of a mounted router, so it is derived from the matched text.
 * Paths match in any case, and a caller must not get around a limit by changing the case.
 */
function guessPath({ baseUrl, params }: RoutedRequest, outer: Mount | undefined): string {
  const segments = baseUrl.slice(outer?.baseUrl.length).split('/')
  const names = new Map<number, string>()
  // From the end, because a value may equal a fixed segment before it, as in /users/users.
  for (const [name, value] of Object.entries(params).toReversed()) {
    if (outer?.params[name] === value) continue
    const index = segments.findLastIndex(
      (segment, i) => !names.has(i) && unescape(segment).includes(String(value)),
    )
    names.set(index, `:${name}`)
  }
  return segments.map((segment, i) => names.get(i) ?? segment.toLowerCase()).join('/')
}

function joinPaths(prefix: string, path: string): string {
  return path === '/' && prefix !== '' ? prefix : prefix + path
}

const watchedLayers = new WeakMap<Layer, Layer>()

/** Returns a view of a route's layer that reports the promise of its handler to the exchange. */
function watchedLayerOf(layer: Layer): Layer {
  // Express recognises an error handler by its four parameters.
  if (layer.handle.length > 3) return layer
  let watchedLayer = watchedLayers.get(layer)
  if (watchedLayer === undefined) {
    const value: Layer['handle'] = (request, response, next) => {
      const { handle } = layer
      return expressExchangeOf(request)!.callHandler(() => handle(request, response, next))
    }
    Object.defineProperty(value, 'name', { value: layer.handle.name })
    watchedLayer = Object.create(layer, { handle: { value } }) as Layer
    watchedLayers.set(layer, watchedLayer)
  }
  return watchedLayer
}
