/**
 * Keeps the process alive when Settee refuses work that has only inherited the context of a global
 * transaction, such as a framework's event subscriber. Nobody awaits such work, and each layer
 * between the driver and the subscriber has a promise of its own, which Settee cannot reach.
 *
 * A listener for `unhandledRejection` would change what happens to all other rejections, so this
 * wraps `process.emit` instead, from the first refusal on.
 */
import { errorsWithin, messageOf } from '../errors.ts'
import { processLogger } from '../telemetry/logger.ts'

const refusals = new WeakSet<object>()
/** Some ORMs throw an error of their own, which has only the message of the refusal. */
const recentMessages = new Set<string>()
const maxRecentMessages = 1000
const fatalEvents: ReadonlySet<unknown> = new Set(['unhandledRejection', 'uncaughtException'])
let isInstalled = false

/** If nobody handles `refusal`, or an error that wraps it, it only becomes a warning. */
export function tolerateRefusal<Refusal extends Error>(refusal: Refusal): Refusal {
  if (!isInstalled) install()
  refusals.add(refusal)
  recentMessages.add(refusal.message)
  if (recentMessages.size > maxRecentMessages)
    recentMessages.delete(recentMessages.values().next().value!)
  return refusal
}

function install(): void {
  isInstalled = true
  const log = processLogger.component('tx')
  const emit = process.emit.bind(process) as (...args: unknown[]) => boolean
  const emitUnlessTolerated = (...args: unknown[]): boolean => {
    if (!fatalEvents.has(args[0]) || !isTolerated(args[1])) return emit(...args)
    log.warn(args[1])
    return true
  }
  process.emit = emitUnlessTolerated as typeof process.emit
}

function isTolerated(error: unknown): boolean {
  const errors = errorsWithin(error)
  if (errors.keys().some((one) => refusals.has(one as object))) return true
  const text = messageOf(error)
  return recentMessages.values().some((message) => text.includes(message))
}
