/**
 * A filter sees the lenient reading of a path, as routes do, so no spelling gets past its checks.
 * This file carries the filter's change over to the path that was sent.
 */
import { normalizePath, readPathLeniently, splitTarget } from './http-target.ts'

/** A segment, or what lies between two segments. */
interface Part {
  readonly sent: string
  readonly seen: string
}

const slash = String.raw`(?:[/\\]|%2f|%5c)`
const parameters = `(?:;|%3b)(?:(?!${slash}).)*`
const separator = new RegExp(`((?:${slash}(?:${parameters})?)+)`, 'is')

/** The path and query that a filter sees. */
export function readTargetLeniently(target: string): string {
  if (!target.startsWith('/')) return target
  const [path, query] = splitTarget(target)
  return (readPathLeniently(normalizePath(path)) ?? path) + query
}

/**
 * Returns `edited`, in which the segments that the filter has not touched are spelt as in `sent`.
 * Returns undefined if it is not clear what has become of a `%2F`, a `//` or a `;parameter`.
 */
export function applyTargetEdit(sent: string, edited: string): string | undefined {
  if (!edited.startsWith('/') || readTargetLeniently(sent) === sent) return edited
  const [editedPath, query] = splitTarget(edited)
  const before = splitPath(splitTarget(sent)[0])
  const after = editedPath.split(/(\/)/).filter((text) => text !== '')
  const start = countEqual(before, after)
  const end = countEqual(before.toReversed(), after.toReversed())
  // In "/a/b" made from "/a/a/b", the equal start and the equal end overlap.
  const shorter = Math.min(before.length, after.length)
  const path = replaceMiddle(before, after, start, Math.min(end, shorter - start))
  const other = replaceMiddle(before, after, Math.min(start, shorter - end), end)
  return path === undefined || path !== other ? undefined : path + query
}

function splitPath(path: string): Part[] {
  return path
    .split(separator)
    .map((sent, at) => ({
      sent,
      seen: at % 2 === 1 ? '/' : readTargetLeniently(`/${sent}`).slice(1),
    }))
    .filter(({ sent }) => sent !== '')
}

function countEqual(before: readonly Part[], after: readonly string[]): number {
  const count = before.findIndex(({ seen }, at) => seen !== after[at])
  return count < 0 ? before.length : count
}

/** Keeps `start` parts at the start and `end` parts at the end. */
function replaceMiddle(
  before: readonly Part[],
  after: readonly string[],
  start: number,
  end: number,
): string | undefined {
  const replaced = before.slice(start, before.length - end)
  const middle = after.slice(start, after.length - end).join('')
  const losesMeaning = replaced.some(({ sent }) => /[;\\]|%(?:2f|5c|3b)|\/\//i.test(sent))
  const keepsSegment = replaced.some(({ seen }) => seen !== '/' && middle.includes(seen))
  if (losesMeaning && keepsSegment) return undefined
  const join = (parts: readonly Part[]): string => parts.map(({ sent }) => sent).join('')
  return join(before.slice(0, start)) + middle + join(before.slice(before.length - end))
}
