/**
 * Tells a shared value whether a request has caused its creation. After a restart, such a value
 * exists only from the next such request on, so until then nothing would end its pending branches.
 */
import { callWithContext, currentContext, currentWork, servedRequest } from './context.ts'

let isCreating = false

/**
 * Runs `create` outside the current request, whose xid its timers and sockets must not inherit.
 *
 * @param hasStarted false during the start of the application, which every restart repeats.
 */
export function createAtFirstUse<Value>(hasStarted: boolean, create: () => Value): Value {
  const context = currentContext()
  const request = context.xid ?? context.span ?? context[servedRequest] ?? context[currentWork]
  const wasCreating = isCreating
  isCreating ||= hasStarted && request !== undefined
  try {
    return callWithContext({}, create)
  } finally {
    isCreating = wasCreating
  }
}

/** Whether the running code creates a shared value that a request, message or job has first used. */
export function isFirstUseInRequest(): boolean {
  return isCreating
}
