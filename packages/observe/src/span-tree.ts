/**
 * The spans of a trace as a tree, whatever came of it: spans whose parent is missing stand at the top,
 * and so does one of each circle. Pure, and without recursion: a trace may be one long chain.
 */
import type { TraceSpan } from './api.ts'

/** A span at its place. */
export interface SpanNode {
  readonly span: TraceSpan
  /** Undefined at the top. */
  readonly parent: SpanNode | undefined
  /** In the order of their start. */
  readonly children: readonly SpanNode[]
}

/** Made by {@link buildSpanTree}. */
export interface SpanTree {
  readonly roots: readonly SpanNode[]
  readonly byId: ReadonlyMap<string, SpanNode>
}

interface OpenNode extends SpanNode {
  parent: SpanNode | undefined
  readonly children: SpanNode[]
}

/** In ms since the Unix epoch. */
export function endOf({ startedAt, durationMs }: TraceSpan): number {
  return startedAt + durationMs
}

/** Takes spans in any order; each is in the tree once. */
export function buildSpanTree(spans: readonly TraceSpan[]): SpanTree {
  const byId = new Map<string, OpenNode>()
  for (const span of spans.toSorted((one, other) => one.startedAt - other.startedAt)) {
    // The first of two with the same id stays: an SDK may send a span twice.
    if (!byId.has(span.id)) byId.set(span.id, { span, parent: undefined, children: [] })
  }
  const roots: SpanNode[] = []
  for (const node of byId.values()) {
    const parent = byId.get(node.span.parentId)
    if (parent === undefined || isAbove(node, parent)) roots.push(node)
    else {
      node.parent = parent
      parent.children.push(node)
    }
  }
  return { roots, byId }
}

/** Whether `node` would become its own ancestor below `parent`. */
function isAbove(node: SpanNode, parent: SpanNode): boolean {
  // Only a node that has children already can be above another one.
  if (node.children.length === 0) return node === parent
  for (let at: SpanNode | undefined = parent; at !== undefined; at = at.parent) {
    if (at === node) return true
  }
  return false
}

/** These and all that are below them. */
export function withDescendants(nodes: readonly SpanNode[]): readonly SpanNode[] {
  const all = [...nodes]
  for (const { children } of all) for (const child of children) all.push(child)
  return all
}
