/** Recognises responses that show a mistake in the code or the deployment. The workflow then waits. */
import type { Problem } from '@settee/durable/internal/core'
import { isEndlessWait } from './actions.ts'
import { actionOf } from './events.ts'
import type { Instance } from './instance.ts'
import type { Action, TurnResponse } from './messages.ts'
import { isTooLarge, maxValueBytes } from './stored.ts'

export type Stall = Pick<Problem, 'message' | 'cause' | 'stack'>

/** The types of the SDKs' own errors. Java prefixes the package. Go has no types for these. */
const mismatchType =
  /(^|\.)(NonDeterminismError|NonDeterministicOrchestratorException|OrchestratorNotRegisteredError)$/
const maxTextLength = 500

/** Returns why the response must not be recorded. @param count the new events of the turn. */
export function findStall(
  instance: Instance,
  response: TurnResponse,
  count: number,
): Stall | undefined {
  const { actions, version, customStatus, processedCount } = response
  for (const action of actions) {
    const stall = findMismatch(action) ?? findUnusable(action) ?? findConflict(instance, action)
    if (stall !== undefined) return stall
  }
  const known = new Set(version?.patches)
  const patch = instance.patches.values().find((name) => !known.has(name))
  if (patch !== undefined)
    return stallOf(
      `the code no longer reaches the patch "${patch.slice(0, 200)}" of this instance; deploy it again`,
    )
  if (processedCount !== undefined && processedCount.value < count)
    return stallOf(
      'the SDK has processed only some events of a turn, which Settee does not implement',
    )
  return isTooLarge(customStatus)
    ? stallOf(`the custom status exceeds ${maxValueBytes} bytes`)
    : undefined
}

/** @param message has no ids, so it also serves as the cause. */
export function stallOf(message: string): Stall {
  return { message, cause: message }
}

function findMismatch({ lacksVersion, completion }: Action): Stall | undefined {
  if (lacksVersion !== undefined)
    return stallOf(
      'the application lacks the version of the workflow that this instance began with; deploy it again',
    )
  const failure = completion?.failure
  if (failure === undefined || !mismatchType.test(failure.type)) return undefined
  return {
    message: `the code does not fit this workflow; deploy code that does: ${failure.message.slice(0, maxTextLength)}`,
    cause: failure.type.slice(-100),
    stack: failure.stack?.slice(0, 2 * maxTextLength),
  }
}

function findUnusable({
  task,
  child,
  timer,
  event,
  completion,
  detached,
}: Action): Stall | undefined {
  const call = task ?? child ?? event ?? detached
  if ((call ?? timer ?? completion) === undefined)
    return stallOf('the SDK has sent a kind of action that Settee does not implement')
  return isTooLarge(call?.input ?? completion?.result)
    ? stallOf(`a value exceeds ${maxValueBytes} bytes`)
    : undefined
}

/** The SDK could not tell apart the results of two operations with one id. */
function findConflict(instance: Instance, action: Action): Stall | undefined {
  const { id, task, child, event, detached, timer, completion } = action
  const open = instance.openById.get(id)
  if (open === undefined || completion !== undefined) return undefined
  const stored = actionOf(open)
  if (isEndlessWait(timer) || isEndlessWait(stored.timer)) return undefined
  if (stored.name === (task ?? child ?? event ?? detached)?.name) return undefined
  return {
    message: `the code has begun another operation in the place of "${open.key}"; deploy code that fits this workflow`,
    cause: 'ActionConflict',
  }
}
