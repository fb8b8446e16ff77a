/**
 * Finds the intervals that contain a key, in a time that grows with the logarithm of their number.
 * It is a B-tree ordered by start. A search spends its time on cache misses, so a node keeps the
 * bounds of its entries in arrays.
 */
import { countBefore } from '@settee/kit/internal'
import type { Interval } from '../protocol/keys.ts'

export interface Indexed {
  readonly interval: Interval
  /** Unique in the index. It orders the intervals with the same start. */
  readonly serial: number
}

/** An entry is a value in a leaf, and a child in any other node. Only the root can be empty. */
interface Node<Value> {
  readonly children: Node<Value>[] | undefined
  /** The first value of each entry, and its start. */
  readonly firsts: Value[]
  readonly starts: string[]
  /** The greatest end in each entry. */
  readonly ends: string[]
  /** The greatest end in each entry and those before it. */
  readonly reaches: string[]
}

const maxEntries = 64

export class IntervalIndex<Value extends Indexed> {
  #root = createNode<Value>(undefined)

  get isEmpty(): boolean {
    return this.#root.firsts.length === 0
  }

  add(value: Value): void {
    const sibling = insert(this.#root, value)
    if (sibling === undefined) return
    const root = createNode<Value>([])
    insertChild(root, 0, this.#root)
    insertChild(root, 1, sibling)
    this.#root = root
  }

  /** It ignores a value that is not in the index. */
  delete(value: Value): void {
    remove(this.#root, value)
    while (this.#root.children?.length === 1) this.#root = this.#root.children[0]!
  }

  /** Appends the values whose interval contains `key` to `found`. */
  find(key: string, found: Value[]): void {
    collect(this.#root, key, found)
  }
}

function createNode<Value>(children: Node<Value>[] | undefined): Node<Value> {
  return { children, firsts: [], starts: [], ends: [], reaches: [] }
}

function collect<Value>(node: Node<Value>, key: string, found: Value[]): void {
  const { children, firsts, starts, ends, reaches } = node
  let low = 0
  for (let high = starts.length; low < high;) {
    const middle = (low + high) >>> 1
    if (starts[middle]! <= key) low = middle + 1
    else high = middle
  }
  for (let at = low - 1; at >= 0 && key < reaches[at]!; at--) {
    if (key >= ends[at]!) continue
    if (children === undefined) found.push(firsts[at]!)
    else collect(children[at]!, key, found)
  }
}

/** The last entry that does not begin after `value`, or -1. */
function findEntry<Value extends Indexed>({ firsts }: Node<Value>, value: Value): number {
  const { start } = value.interval
  const isUpTo = ({ interval, serial }: Value): boolean =>
    interval.start === start ? serial <= value.serial : interval.start < start
  return countBefore(firsts, isUpTo) - 1
}

/** Returns the second half of the node, if it had to be split. */
function insert<Value extends Indexed>(node: Node<Value>, value: Value): Node<Value> | undefined {
  const found = findEntry(node, value)
  if (node.children === undefined) insertEntry(node, found + 1, value, value.interval.end)
  else {
    const at = Math.max(found, 0)
    const sibling = insert(node.children[at]!, value)
    refreshChild(node, at)
    if (sibling !== undefined) insertChild(node, at + 1, sibling)
  }
  return node.firsts.length > maxEntries ? split(node) : undefined
}

function remove<Value extends Indexed>(node: Node<Value>, value: Value): void {
  const at = findEntry(node, value)
  if (at === -1) return
  const child = node.children?.[at]
  if (child !== undefined) {
    remove(child, value)
    if (child.firsts.length > 0) return refreshChild(node, at)
  } else if (node.firsts[at] !== value) return
  for (const list of [node.children, node.firsts, node.starts, node.ends, node.reaches])
    list?.splice(at, 1)
  updateReaches(node, at)
}

function split<Value extends Indexed>(node: Node<Value>): Node<Value> {
  const half = maxEntries / 2
  const sibling = {
    children: node.children?.splice(half),
    firsts: node.firsts.splice(half),
    starts: node.starts.splice(half),
    ends: node.ends.splice(half),
    reaches: [],
  }
  node.reaches.length = half
  updateReaches(sibling, 0)
  return sibling
}

function insertEntry<Value extends Indexed>(
  node: Node<Value>,
  at: number,
  first: Value,
  end: string,
): void {
  node.firsts.splice(at, 0, first)
  node.starts.splice(at, 0, first.interval.start)
  node.ends.splice(at, 0, end)
  node.reaches.splice(at, 0, '')
  updateReaches(node, at)
}

function insertChild<Value extends Indexed>(
  node: Node<Value>,
  at: number,
  child: Node<Value>,
): void {
  node.children!.splice(at, 0, child)
  insertEntry(node, at, child.firsts[0]!, child.reaches.at(-1)!)
}

function refreshChild<Value>(node: Node<Value>, at: number): void {
  const child = node.children![at]!
  node.firsts[at] = child.firsts[0]!
  node.starts[at] = child.starts[0]!
  node.ends[at] = child.reaches.at(-1)!
  updateReaches(node, at)
}

/** Call after the entry at `from` has changed. */
function updateReaches<Value>({ ends, reaches }: Node<Value>, from: number): void {
  for (let at = from; at < ends.length; at++) {
    const before = at === 0 ? '' : reaches[at - 1]!
    const reach = ends[at]! > before ? ends[at]! : before
    if (at > from && reach === reaches[at]) return
    reaches[at] = reach
  }
}
