/**
 * The critical path: what one would have to make faster for the whole to be faster. Seen from the end
 * of a span, whatever child ended last kept it waiting; before that child began, the one before it.
 *
 *     place   ▐████░░░░░░░░░░░░░░░███▌      █ time that the span spent itself
 *     debit       ▐██████████████▌
 *     audit        ▐█████▌                  beside the path: nobody waited for it
 */
import { endOf, type SpanNode } from '../src/span-tree.ts'

/** From and to, in ms since the Unix epoch. */
export type Stretch = readonly [from: number, to: number]

/** The time that each span on the path spent itself, by its id. */
export function findCriticalPath(root: SpanNode): ReadonlyMap<string, readonly Stretch[]> {
  const path = new Map<string, readonly Stretch[]>()
  const open: { readonly node: SpanNode; readonly until: number }[] = [
    { node: root, until: endOf(root.span) },
  ]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { node, until } = next
    const own: Stretch[] = []
    let at = until
    for (const child of node.children.toSorted((a, b) => endOf(b.span) - endOf(a.span))) {
      const from = Math.max(child.span.startedAt, node.span.startedAt)
      // What began after its parent's end kept nobody waiting, nor did what ran beside another child.
      const to = Math.min(endOf(child.span), until)
      if (from >= at || to > at) continue
      if (to < at) own.push([to, at])
      open.push({ node: child, until: to })
      at = from
    }
    if (node.span.startedAt < at) own.push([node.span.startedAt, at])
    path.set(node.span.id, own.toReversed())
  }
  return path
}

export interface Share {
  readonly service: string
  readonly name: string
  readonly durationMs: number
  /** The one of them that took longest. */
  readonly spanId: string
}

/** Who spent the time on the path, the longest first. */
export function shareTime(
  path: ReadonlyMap<string, readonly Stretch[]>,
  byId: ReadonlyMap<string, SpanNode>,
): readonly Share[] {
  const shares = new Map<string, Share & { readonly longestMs: number }>()
  for (const [id, stretches] of path) {
    const { service, name } = byId.get(id)!.span
    const ownMs = stretches.reduce((sum, [from, to]) => sum + to - from, 0)
    const key = JSON.stringify([service, name])
    const { durationMs = 0, longestMs = -1, spanId = id } = shares.get(key) ?? {}
    const isLonger = ownMs > longestMs
    shares.set(key, {
      service,
      name,
      durationMs: durationMs + ownMs,
      spanId: isLonger ? id : spanId,
      longestMs: isLonger ? ownMs : longestMs,
    })
  }
  return [...shares.values()].toSorted((one, other) => other.durationMs - one.durationMs)
}
