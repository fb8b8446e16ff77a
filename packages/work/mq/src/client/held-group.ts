/** Adapts the hold of a new group to a relay, whose application does not call `consume`. */
import { isSetteeError, type Logger } from '@settee/kit/internal'
import { mqError } from '../errors.ts'
import type { Engine } from '../protocol/engine.ts'
import type { Source } from './consumer.ts'
import { FrameEngine } from './frame-engine.ts'

export interface HoldOptions {
  /** Whether the group starts anyway, with a warning. */
  readonly isSkipped: boolean
  /** What the application can set. The command for an operator follows it. */
  readonly advice: string
}

export function withHoldOptions(
  engine: Engine,
  { isSkipped, advice }: HoldOptions,
  log: Pick<Logger, 'warn'>,
): Source['engine'] {
  if (!(engine instanceof FrameEngine)) return engine
  return {
    renewEveryMs: engine.renewEveryMs,
    settle: (...outcome) => engine.settle(...outcome),
    flush: () => engine.flush(),
    async receive(request, signal) {
      try {
        return await engine.receive(request, signal)
      } catch (error) {
        if (!isSetteeError(error, 'SETTEE_MQ_REFUSED') || !/ is on hold: /.test(error.message))
          throw error
        const { topic, group } = request
        // A queue of an earlier release cannot skip the hold.
        if (
          isSkipped &&
          (await engine.skipHold(topic, group).then(
            () => true,
            () => false,
          ))
        ) {
          log.warn(
            `the new group "${group}" starts with messages of topic "${topic}" that another group has handled; if the application was renamed, they are processed twice`,
          )
          return engine.receive(request, signal)
        }
        const cause = error.message.split(' If the application', 1)[0]!
        throw mqError(
          'SETTEE_MQ_REFUSED',
          `${cause} ${advice} run: settee mq subscribe '${topic}' ${group}`,
        )
      }
    },
  }
}
