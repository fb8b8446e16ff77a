/**
 * The context of OpenTelemetry inside our request context, so that both always have the same span
 * and baggage, and there is one store for each request.
 */
import { EventEmitter } from 'node:events'
import {
  propagation,
  ROOT_CONTEXT,
  trace,
  type Context,
  type ContextManager,
} from '@opentelemetry/api'
import { callWithContext, currentContext, type RequestContext } from '@settee/kit'
import { BridgeSpan, ownSpanOf } from './bridge-span.ts'

const key = Symbol('context of OpenTelemetry')

interface BridgedContext extends RequestContext {
  readonly [key]?: Context
}

export const contextManager: ContextManager = {
  active() {
    const { [key]: last = ROOT_CONTEXT, span, baggage }: BridgedContext = currentContext()
    const known = withBaggage(last, baggage)
    const shown = trace.getSpan(known)
    if (ownSpanOf(shown) === span) return known
    // Work of ours has begun since, and its span is below the one that was known.
    return span === undefined ? trace.deleteSpan(known) : trace.setSpan(known, new BridgeSpan(span))
  },
  with(context, run, thisArg, ...args) {
    return callWithContext(bridge(context), () => run.apply(thisArg as never, args))
  },
  bind(context, target) {
    // Who waits for the body of a request is still at work for it.
    if (target instanceof EventEmitter) {
      target.emit = contextManager.bind(context, target.emit.bind(target))
    }
    if (typeof target !== 'function') return target
    const bound = function (this: unknown, ...args: unknown[]): unknown {
      return callWithContext(bridge(context), () => Reflect.apply(target, this, args))
    }
    return Object.defineProperty(bound, 'length', { value: target.length }) as typeof target
  },
  enable() {
    return this
  },
  disable() {
    return this
  },
}

function bridge(context: Context): BridgedContext {
  const { span: _span, baggage: _baggage, ...kept } = currentContext()
  const baggage = baggageOf(context)
  const rest = baggage === undefined ? kept : { ...kept, baggage }
  const shown = trace.getSpan(context)
  const span = ownSpanOf(shown)
  if (span === undefined) return { ...rest, [key]: context }
  // A foreign span becomes ours once, so that it stays the same.
  const known = shown instanceof BridgeSpan ? context : trace.setSpan(context, new BridgeSpan(span))
  return { ...rest, span, [key]: known }
}

/** The baggage of OpenTelemetry as a request context has it. */
export function baggageOf(context: Context): RequestContext['baggage'] {
  const entries = propagation.getBaggage(context)?.getAllEntries()
  return entries && Object.fromEntries(entries.map(([name, { value }]) => [name, value]))
}

/** `context` with our baggage for its own, if there is any. */
export function withBaggage(context: Context, baggage: RequestContext['baggage']): Context {
  if (baggage === undefined) return context
  const entries = Object.entries(baggage).map(([name, value]) => [name, { value }] as const)
  return propagation.setBaggage(context, propagation.createBaggage(Object.fromEntries(entries)))
}
