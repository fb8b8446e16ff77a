/** Adapts the hold of a new group to a relay, whose application does not call `consume`. */
import type { Logger } from '@settee/kit/internal'
import type { Engine } from '../protocol/engine.ts'
import { findFormerGroup, groupHoldError } from '../protocol/group-hold.ts'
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
        const former = findFormerGroup(error)
        if (former === undefined) throw error
        const { topic, group } = request
        if (isSkipped) {
          await engine.skipHold(topic, group)
          log.warn(
            `the new group "${group}" starts with messages of topic "${topic}" that another group has handled; if the application was renamed, they are processed twice`,
          )
          return engine.receive(request, signal)
        }
        const command = `settee mq subscribe '${topic}' ${group}`
        throw groupHoldError({ topic, group, former }, `${advice} run: ${command}`)
      }
    },
  }
}
