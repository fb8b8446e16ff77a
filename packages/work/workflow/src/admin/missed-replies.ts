/**
 * Finds the replies that a terminated workflow has missed. After a retry it adopts its children, and
 * would wait for ever for one whose end the scheduler no longer has in memory.
 */
import { callOwner, defineService, isOpen } from '@settee/durable/internal/admin'
import type { Instances } from '@settee/durable/internal/server'
import { isSetteeError } from '@settee/kit/internal'
import { encodeReply } from '@settee/scheduler/internal/histories'
import { isErased, isTerminated, type Firing } from '@settee/scheduler/internal/module'
import { runMarkOf, tagPrefixOf } from '../core/operation.ts'
import { childOf, isChildOf, waitForStarts, type Child } from './children.ts'
import { outcomeOf } from './outcome.ts'
import { recordingsOf } from './recording.ts'

/** Returns the texts of the replies, or the key of an operation whose reply cannot be known. */
export async function findMissedReplies(
  instances: Instances,
  parent: Firing,
): Promise<{ readonly replies: string[] } | { readonly unknownKey: string }> {
  const { history, signals } = await recordingsOf(instances).read(parent)
  // It is retried only if it awaits no reply.
  if (history.isExternal) return { replies: [] }
  const answeredTags = new Set(signals.map(({ reply }) => reply?.tag))
  const replies: string[] = []
  for (const operation of [...history.operations.values(), ...history.discarded.values()]) {
    const { begin, effectKey, key } = operation
    const tag =
      tagPrefixOf({ generation: parent.history!.generation!, runMark: runMarkOf(history.run) }) +
      effectKey
    if (begin.target === undefined || answeredTags.has(tag)) continue
    if (begin.kind !== 'child') return { unknownKey: key }
    const child = childOf(parent, begin)
    await waitForStarts(instances, [child])
    const found = await callOwner(instances, child, findReplyService, { child, tag })
    if (found === undefined) return { unknownKey: key }
    replies.push(...found)
  }
  return { replies }
}

/** Returns the reply of an ended child, none if the child will send it, or undefined if unknown. */
export const findReplyService = defineService(
  'findReply',
  async (instances, { child, tag }: { child: Child; tag: string }) => {
    const firing = await findChild(instances, child)
    if (firing === undefined) return undefined
    if (isOpen(firing)) return replyTagOf(firing) === tag ? [] : undefined
    const kind = isTerminated(firing) ? 'terminated' : 'ended'
    return [encodeReply({ tag, kind, result: kind === 'ended' ? firing.history!.result! : '' })]
  },
)

async function findChild(
  instances: Instances,
  { name, id, parent }: Child,
): Promise<Firing | undefined> {
  try {
    const child = await recordingsOf(instances).find({ workflow: name, id })
    const status = isOpen(child) ? 'running' : outcomeOf(child).status
    const isKnown = status !== 'continued' && status !== 'unreadable' && !isErased(child)
    return isKnown && isChildOf(child, parent) ? child : undefined
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) return undefined
    throw error
  }
}

/** A child that was retried from the archive has none, and does not reply. */
function replyTagOf({ history }: Firing): unknown {
  return 'replyTag' in history! ? history.replyTag : undefined
}
