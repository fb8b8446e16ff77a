/** Keeps callers away from the routes that only the runtime may call. */
import { posix } from 'node:path'
import { unescape } from 'node:querystring'
import { badRequest, runtimeError } from '../errors.ts'
import type { Invocation } from './contract.ts'

/** Longer paths are refused, which also limits the work of decoding them repeatedly. */
const maxPathLength = 8192

/** Percent-encodes the characters that a request line cannot contain, and leaves `%` as it is. */
export function encodeTarget(text: string): string {
  return text.toWellFormed().replaceAll(/[^!-~]+|#/g, encodeURIComponent)
}

/** Returns `path` with a leading slash, and without empty and dot segments. */
export function normalizePath(path: string): string {
  return posix.normalize(`/${encodeTarget(path).replaceAll('?', '%3F')}`)
}

/**
 * Returns the segments as the most lenient web framework would read them: fully decoded, in any
 * case, with backslashes as separators, and without matrix parameters.
 */
function readSegments(path: string): readonly string[] {
  return unescape(unescape(unescape(path)))
    .replace(/[?#\0].*/s, '')
    .toUpperCase()
    .split(/[/\\]/)
    .map((segment) => segment.replace(/;.*/s, '').trim())
    .filter((segment) => segment !== '')
}

/** Also true if a framework could turn the request into a POST, or a handler take it for an event. */
export function mayActAsPost(request: Partial<Invocation>): boolean {
  const { method = '', query = '', headers = {}, body } = request
  if (/^(?:POST|)$/i.test(method) || new URLSearchParams(query).has('_method')) return true
  if (/^(?:GET|HEAD|OPTIONS)$/i.test(method) && body?.length) return true
  return (
    Object.keys(headers).some((name) => /^x[-_](?:http[-_])?method/i.test(name)) ||
    /cloudevents/i.test(String(headers['content-type']))
  )
}

export class ReservedPaths {
  readonly #exact = new Set<string>()
  readonly #prefixes = new Set<string>()

  /** @param path such as `/confirm`; `/job/*` covers everything below `/job`. */
  add(path: string): void {
    const key = readSegments(posix.normalize(`/${path}`)).join('/')
    if (key.endsWith('/*')) this.#prefixes.add(key.slice(0, -1))
    else this.#exact.add(key)
  }

  /** Whether any web framework might route the normalised `path` to one of the added paths. */
  has(path: string): boolean {
    const key = readSegments(path).join('/')
    // Rails and older versions of Spring route `/confirm.json` to `/confirm`.
    const isExact = this.#exact.has(key) || this.#exact.has(key.replace(/\.\w+$/, ''))
    return isExact || this.#prefixes.values().some((prefix) => key.startsWith(prefix))
  }

  /** @param path normalised. @throws SETTEE_RUNTIME_FORBIDDEN, SETTEE_RUNTIME_BAD_REQUEST. */
  check(path: string, appId: string): void {
    if (path.length > maxPathLength)
      throw badRequest(`the path has more than ${maxPathLength} characters`)
    const shown = JSON.stringify(path.slice(0, 200))
    const segments = readSegments(path)
    if (segments.includes('..') || segments.includes('.'))
      throw badRequest(`the path ${shown} contains an encoded dot segment; remove it`)
    if (!this.has(path)) return
    throw runtimeError(
      'SETTEE_RUNTIME_FORBIDDEN',
      `only the runtime of "${appId}" may call ${shown}; give the method another route`,
    )
  }
}
