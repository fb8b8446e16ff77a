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

type OnUnhandled = () => void

const refusals = new WeakMap<object, OnUnhandled>()
/** Some ORMs throw an error of their own, which has only the message of the refusal. */
const recentMessages = new Map<string, OnUnhandled>()
const maxRecentMessages = 1000
const awaitedErrors = new WeakSet<object>()
const fatalEvents: ReadonlySet<unknown> = new Set(['unhandledRejection', 'uncaughtException'])
let isInstalled = false

/** If nobody handles `refusal`, or an error that wraps it, it only becomes a warning. */
export function tolerateRefusal<Refusal extends Error>(
  refusal: Refusal,
  onUnhandled: OnUnhandled = () => {},
): Refusal {
  if (!isInstalled) install()
  refusals.set(refusal, onUnhandled)
  recentMessages.set(refusal.message, onUnhandled)
  if (recentMessages.size > maxRecentMessages)
    recentMessages.delete(recentMessages.keys().next().value!)
  return refusal
}

/** The function of a transaction has failed with `error`, so it is as fatal as any other. */
export function noteAwaited(error: unknown): void {
  if (isInstalled && Object(error) === error) awaitedErrors.add(error as object)
}

function install(): void {
  isInstalled = true
  const log = processLogger.component('tx')
  const emit = process.emit.bind(process) as (...args: unknown[]) => boolean
  const emitUnlessTolerated = (...args: unknown[]): boolean => {
    const onUnhandled = fatalEvents.has(args[0]) ? findTolerated(args[1]) : undefined
    if (onUnhandled === undefined) return emit(...args)
    onUnhandled()
    log.warn(args[1])
    return true
  }
  process.emit = emitUnlessTolerated as typeof process.emit
}

function findTolerated(error: unknown): OnUnhandled | undefined {
  const errors = [...errorsWithin(error).keys()] as object[]
  if (errors.some((one) => awaitedErrors.has(one))) return undefined
  const refusal = errors.find((one) => refusals.has(one))
  if (refusal !== undefined) return refusals.get(refusal)
  const text = messageOf(error)
  return recentMessages.entries().find(([message]) => text.includes(message))?.[1]
}
