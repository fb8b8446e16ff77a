/**
 * Finds the intervals that contain a key, in a time that grows with the logarithm of their number.
 * It is a treap ordered by start, in which each node knows the greatest end below it.
 */
import { hash32 } from '@settee/kit/internal'
import type { Interval } from '../protocol/keys.ts'

export interface Indexed {
  readonly interval: Interval
  /** Unique in the index. It orders the intervals with the same start. */
  readonly serial: number
}

interface Node<Value> {
  readonly value: Value
  readonly interval: Interval
  readonly priority: number
  maxEnd: string
  left: Node<Value> | undefined
  right: Node<Value> | undefined
}

type Tree<Value> = Node<Value> | undefined

export class IntervalIndex<Value extends Indexed> {
  #root: Tree<Value>

  get isEmpty(): boolean {
    return this.#root === undefined
  }

  add(value: Value): void {
    const { interval, serial } = value
    const priority = hash32(String(serial), 0) >>> 2
    const node = { value, interval, priority, maxEnd: '', left: undefined, right: undefined }
    this.#root = insert(this.#root, updateEnd<Value>(node))
  }

  /** It ignores a value that is not in the index. */
  delete(value: Value): void {
    this.#root = remove(this.#root, value)
  }

  /** Appends the values whose interval contains `key` to `found`. */
  find(key: string, found: Value[]): void {
    collect(this.#root, key, found)
  }
}

function collect<Value>(tree: Tree<Value>, key: string, found: Value[]): void {
  for (let node = tree; node !== undefined && key < node.maxEnd;) {
    const { start, end } = node.interval
    if (key < start) {
      node = node.left
      continue
    }
    collect(node.left, key, found)
    if (key < end) found.push(node.value)
    node = node.right
  }
}

function isBefore(one: Indexed, other: Indexed): boolean {
  const { start } = one.interval
  return start === other.interval.start ? one.serial < other.serial : start < other.interval.start
}

function updateEnd<Value>(node: Node<Value>): Node<Value> {
  const { left, right } = node
  node.maxEnd = node.interval.end
  if (left !== undefined && left.maxEnd > node.maxEnd) node.maxEnd = left.maxEnd
  if (right !== undefined && right.maxEnd > node.maxEnd) node.maxEnd = right.maxEnd
  return node
}

function insert<Value extends Indexed>(tree: Tree<Value>, node: Node<Value>): Node<Value> {
  if (tree === undefined) return node
  if (isBefore(node.value, tree.value)) {
    const child = (tree.left = insert(tree.left, node))
    if (child.priority <= tree.priority) return updateEnd(tree)
    tree.left = child.right
    child.right = updateEnd(tree)
    return updateEnd(child)
  }
  const child = (tree.right = insert(tree.right, node))
  if (child.priority <= tree.priority) return updateEnd(tree)
  tree.right = child.left
  child.left = updateEnd(tree)
  return updateEnd(child)
}

function remove<Value extends Indexed>(tree: Tree<Value>, value: Value): Tree<Value> {
  if (tree === undefined) return undefined
  if (tree.value === value) return merge(tree.left, tree.right)
  if (isBefore(value, tree.value)) tree.left = remove(tree.left, value)
  else tree.right = remove(tree.right, value)
  return updateEnd(tree)
}

/** All of `left` is before all of `right`. */
function merge<Value>(left: Tree<Value>, right: Tree<Value>): Tree<Value> {
  if (left === undefined || right === undefined) return left ?? right
  if (left.priority > right.priority) {
    left.right = merge(left.right, right)
    return updateEnd(left)
  }
  right.left = merge(left, right.left)
  return updateEnd(right)
}
