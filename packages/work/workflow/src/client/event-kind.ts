/** The definition of a request or query has all fields of an event's, so it would pass for one. */
import type { SagaEvent } from '@settee/durable/internal'
import { badOption } from '../errors.ts'

export function checkEventKind(event: SagaEvent<unknown> & { readonly kind?: unknown }): void {
  const kind = event?.kind
  if (kind !== 'request' && kind !== 'query') return
  const receiver = kind === 'request' ? 'flow.handle()' : 'flow.answer()'
  throw badOption(`"${event.name}" is a ${kind}, not an event; use ${kind}() and ${receiver}`)
}
