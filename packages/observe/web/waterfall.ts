/**
 * The rows of a waterfall. What keeps 2,000 spans readable: siblings that do the same are one row, a
 * run, until somebody opens it. Logs stand where they were written, in the order of time. Pure.
 */
import type { TraceLog, TraceSpan } from '../src/api.ts'
import { endOf, type SpanNode, type SpanTree } from '../src/span-tree.ts'

/** Siblings with the same service and name that are a run. */
const minRun = 4

interface Place {
  /** The same for as long as the trace is shown. */
  readonly key: string
  /** 0 at the top. */
  readonly depth: number
}

export interface SpanRow extends Place {
  readonly type: 'span'
  readonly node: SpanNode
  /** Undefined when there is nothing below it. */
  readonly isOpen: boolean | undefined
  /** What tells it from the others of its run, such as `order=order-42`; else the row it waits for. */
  readonly mark: string
}

export interface RunRow extends Place {
  readonly type: 'run'
  readonly nodes: readonly SpanNode[]
  readonly isOpen: boolean
  readonly failedCount: number
}

export interface LogRow extends Place {
  readonly type: 'log'
  readonly log: TraceLog
}

export type WaterfallRow = SpanRow | RunRow | LogRow

export interface WaterfallView {
  /** Keys of rows that are not as they are at first: spans are open, runs are closed. */
  readonly toggled: ReadonlySet<string>
  readonly logs: readonly TraceLog[]
}

type Item =
  | { readonly at: number; readonly log: TraceLog; readonly key: string }
  | { readonly at: number; readonly nodes: readonly SpanNode[] }

export function listRows(
  tree: SpanTree,
  { toggled, logs }: WaterfallView,
): readonly WaterfallRow[] {
  const logsBySpan = new Map<string, Item[]>()
  for (const [index, log] of logs.entries()) {
    // Lines of a span that is not there stand at the top.
    const owner = tree.byId.has(log.spanId) ? log.spanId : ''
    const item = { at: log.at, log, key: `log ${index}` }
    const known = logsBySpan.get(owner)
    if (known === undefined) logsBySpan.set(owner, [item])
    else known.push(item)
  }
  const rows: WaterfallRow[] = []
  const open: { readonly item: Item; readonly depth: number; readonly runKey?: string }[] = []

  function put(nodes: readonly SpanNode[], ownLogs: readonly Item[], depth: number): void {
    const items = [...groupRuns(nodes), ...ownLogs].toSorted((one, other) => other.at - one.at)
    for (const item of items) open.push({ item, depth })
  }

  put(tree.roots, logsBySpan.get('') ?? [], 0)
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const { item, depth, runKey } = next
    if ('log' in item) {
      rows.push({ type: 'log', key: item.key, depth, log: item.log })
      continue
    }
    const [first] = item.nodes
    if (item.nodes.length > 1) {
      const key = `run ${first!.span.id}`
      const isOpen = toggled.has(key)
      const failedCount = item.nodes.filter(({ span }) => span.error !== '').length
      rows.push({ type: 'run', key, depth, nodes: item.nodes, isOpen, failedCount })
      if (isOpen) {
        const telling = findTellingAttribute(item.nodes)
        for (const node of item.nodes.toReversed()) {
          const one = { at: node.span.startedAt, nodes: [node] }
          open.push({ item: one, depth: depth + 1, runKey: telling })
        }
      }
      continue
    }
    const { span, children } = first!
    const ownLogs = logsBySpan.get(span.id) ?? []
    const hasMore = children.length + ownLogs.length > 0
    // Whoever opens a run compares its spans; what is below each comes on demand.
    const isOpen = toggled.has(span.id) === (runKey !== undefined)
    const value = runKey === undefined ? undefined : span.attributes[runKey]
    rows.push({
      type: 'span',
      key: span.id,
      depth,
      node: first!,
      isOpen: hasMore ? isOpen : undefined,
      mark: value === undefined ? String(span.attributes['tx.lock'] ?? '') : `${runKey}=${value}`,
    })
    if (hasMore && isOpen) put(children, ownLogs, depth + 1)
  }
  return rows
}

function groupRuns(nodes: readonly SpanNode[]): readonly Item[] {
  const alike = Map.groupBy(nodes, ({ span }) => JSON.stringify([span.service, span.name]))
  return [...alike.values()].flatMap((group) =>
    (group.length < minRun ? group.map((node) => [node]) : [group]).map((members) => ({
      at: members[0]!.span.startedAt,
      nodes: members,
    })),
  )
}

/** The attribute that has the most different values; empty when all are the same. */
function findTellingAttribute(nodes: readonly SpanNode[]): string {
  const values = new Map<string, Set<unknown>>()
  for (const { span } of nodes) {
    for (const [name, value] of Object.entries(span.attributes)) {
      const known = values.get(name)
      if (known === undefined) values.set(name, new Set([value]))
      else known.add(value)
    }
  }
  const [best] = [...values].toSorted(([, one], [, other]) => other.size - one.size)
  return best === undefined || best[1].size < 2 ? '' : best[0]
}

/** What must be toggled so that a span has a row: everything above it that is closed. */
export function revealSpan(
  tree: SpanTree,
  id: string,
  before: ReadonlySet<string>,
): ReadonlySet<string> {
  const above: SpanNode[] = []
  for (let node = tree.byId.get(id); node !== undefined; node = node.parent) above.unshift(node)
  const toggled = new Set(before)
  for (const [index, node] of above.entries()) {
    const siblings = node.parent?.children ?? tree.roots
    const run = siblings.filter(({ span }) => isAlike(span, node.span))
    const isInRun = run.length >= minRun
    if (isInRun) toggled.add(`run ${run[0]!.span.id}`)
    if (index === above.length - 1) break
    if (isInRun) toggled.add(node.span.id)
    else toggled.delete(node.span.id)
  }
  return toggled
}

function isAlike(one: TraceSpan, other: TraceSpan): boolean {
  return one.service === other.service && one.name === other.name
}

/**
 * Failed spans that no failed child explains: causes, not their echo. In the order of their end, but
 * first those that the whole has failed of.
 */
export function findCauses(tree: SpanTree): readonly TraceSpan[] {
  return [...tree.byId.values()]
    .filter(
      ({ span, children }) => span.error !== '' && !children.some((one) => one.span.error !== ''),
    )
    .map((node) => ({ span: node.span, rank: wasOvercome(node) ? 1 : 0 }))
    .toSorted((one, other) => one.rank - other.rank || endOf(one.span) - endOf(other.span))
    .map(({ span }) => span)
}

function wasOvercome({ parent }: SpanNode): boolean {
  for (let at = parent; at !== undefined; at = at.parent) if (at.span.error === '') return true
  return false
}

/** Ids of the spans that have `text` in a name, their id, their error or an attribute as `name=value`. */
export function findSpans(spans: readonly TraceSpan[], text: string): readonly string[] {
  const wanted = text.trim().toLowerCase()
  if (wanted === '') return []
  const has = (one: string): boolean => one.toLowerCase().includes(wanted)
  return spans
    .filter(
      ({ id, service, name, error, attributes }) =>
        id === wanted ||
        [service, name, error].some(has) ||
        Object.entries(attributes).some((entry) => has(entry.join('='))),
    )
    .map(({ id }) => id)
}
