/** Lets libraries that tell `@opentelemetry/api` what they do take part in the traces of a process. */
import { context, propagation, trace } from '@opentelemetry/api'
import { defineModule, type Module } from '@settee/boot'
import { contextManager } from './context-manager.ts'
import { propagator } from './propagator.ts'
import { BridgeTracer } from './tracer.ts'

/**
 * Takes the spans of instrumentations for OpenTelemetry, of `http`, `undici` or a driver, into the
 * traces of the process: they are below the calls that it serves, and calls that it makes are below
 * them.
 *
 * ```ts
 * registerInstrumentations({ instrumentations: [new HttpInstrumentation()] })
 * await createApp({ name: 'shop' }).use(openTelemetry).use(serve(…)).run()
 * ```
 *
 * Baggage is shared, with the business key. Events and links become attributes, `event.1` and `link.1`,
 * 16 of each; lists become JSON; of an exception the type is told, never the message. There is one
 * provider in a process: beside an SDK of OpenTelemetry this one only warns, and does nothing.
 */
export const openTelemetry: Module = defineModule({
  name: 'opentelemetry',
  summary: 'Takes spans of instrumentations for OpenTelemetry.',
  create({ tracer, clock, log }) {
    let isRegistered = false
    return {
      async start() {
        const bridge = new BridgeTracer(tracer, clock)
        isRegistered = trace.setGlobalTracerProvider({ getTracer: () => bridge })
        if (isRegistered) {
          context.setGlobalContextManager(contextManager)
          propagation.setGlobalPropagator(propagator)
          return
        }
        log.warn(
          'another provider of OpenTelemetry is registered; its spans stay out of our traces',
        )
      },
      async stop() {
        if (!isRegistered) return
        trace.disable()
        context.disable()
        propagation.disable()
      },
    }
  },
})
