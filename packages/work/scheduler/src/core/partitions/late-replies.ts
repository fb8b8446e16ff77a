/**
 * Keeps the replies that reach a parent from another partition after its end. A retry of the parent
 * reads the outcomes of its children first, so these cover a child that ends during the retry.
 */
import type { State } from '../state.ts'

const lifetimeMs = 600_000
const maxCount = 4096
/** In characters. */
const maxTotalLength = 2 ** 24

export function keepLateReply({ partition, at }: State, name: string, text: string): void {
  const replies = partition!.lateReplies
  replies.push({ name, at, text })
  let length = replies.reduce((sum, one) => sum + one.text.length, 0)
  while (replies.length > maxCount || length > maxTotalLength || replies[0]!.at < at - lifetimeMs)
    length -= replies.shift()!.text.length
}

export function takeLateReplies({ partition }: State, name: string): string[] {
  if (partition === undefined) return []
  const texts = partition.lateReplies.filter((one) => one.name === name).map((one) => one.text)
  partition.lateReplies = partition.lateReplies.filter((one) => one.name !== name)
  return texts
}
