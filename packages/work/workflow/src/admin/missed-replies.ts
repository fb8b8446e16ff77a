/**
 * Finds the replies that a terminated workflow has missed. After a retry it adopts its children, and
 * would wait for ever for one whose end the scheduler no longer has in memory.
 */
import { isSetteeError } from '@settee/kit/internal'
import { splitName } from '@settee/saga/internal/family'
import { isOpen } from '@settee/saga/internal/family-admin'
import { encodeReply } from '@settee/scheduler/internal/long-history'
import { isErased, isTerminated, type Firing } from '@settee/scheduler/internal/module'
import { tagPrefixOf, type Operation } from '../core/operation.ts'
import { outcomeOf } from './outcome.ts'
import type { Recordings } from './recording.ts'

/** Returns the texts of the replies, or the key of an operation whose reply cannot be known. */
export async function findMissedReplies(
  recordings: Recordings,
  parent: Firing,
): Promise<{ readonly replies: string[] } | { readonly unknownKey: string }> {
  const { history, signals } = await recordings.read(parent)
  const answeredTags = new Set(signals.map(({ reply }) => reply?.tag))
  const replies: string[] = []
  for (const operation of [...history.operations.values(), ...history.discarded.values()]) {
    const tag = tagPrefixOf({ generation: parent.memory!.generation! }) + operation.effectKey
    if (operation.begin.target === undefined || answeredTags.has(tag)) continue
    const child = await findChild(recordings, operation, parent)
    if (child !== undefined && isOpen(child) && replyTagOf(child) === tag) continue
    if (child === undefined || isOpen(child)) return { unknownKey: operation.key }
    const kind = isTerminated(child) ? 'terminated' : 'ended'
    replies.push(encodeReply({ tag, kind, result: kind === 'ended' ? child.memory!.result! : '' }))
  }
  return { replies }
}

/** Another workflow may have taken the id that the parent wanted for its child. */
export function isChildOf({ memory }: Firing, { job, key }: Firing): boolean {
  const { parent } = memory!
  return parent?.id === key && splitName({ name: parent.job }).name === splitName(job).name
}

async function findChild(
  recordings: Recordings,
  { begin: { kind, target } }: Operation,
  parent: Firing,
): Promise<Firing | undefined> {
  if (kind !== 'child') return undefined
  try {
    const workflow = splitName({ name: target!.job }).name
    const child = await recordings.find({ workflow, id: target!.id })
    const status = isOpen(child) ? 'running' : outcomeOf(child).status
    const isKnown = status !== 'continued' && status !== 'unreadable' && !isErased(child)
    return isKnown && isChildOf(child, parent) ? child : undefined
  } catch (error) {
    if (isSetteeError(error, 'SETTEE_HTTP_NOT_FOUND')) return undefined
    throw error
  }
}

/** A child that was retried from the archive has none, and does not reply. */
function replyTagOf({ memory }: Firing): unknown {
  return 'replyTag' in memory! ? memory.replyTag : undefined
}
