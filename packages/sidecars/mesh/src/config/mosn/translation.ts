/**
 * Records what a translation from MOSN's format has used. Each key that it has not read is
 * unsupported, so a key that a later release of MOSN adds cannot be ignored by mistake.
 */
import { durationMsOf, isDuration, isFields, longestTimerMs } from '@settee/kit/internal'
import { badConfig } from '../../errors.ts'
import { Field, type Origin } from '../field.ts'
import type { Files } from '../files.ts'

const maxListedProblems = 200

export class Translation {
  readonly root: Field
  readonly files: Files
  readonly #readKeys = new WeakMap<object, Set<string>>()
  /** The mappings and lists whose contents need no translation. */
  readonly #skipped = new Set<unknown>()
  readonly #problems = new Set<string>()
  readonly #ignoredKeys = new Set<string>()
  readonly #differences = new Set<string>()

  constructor(value: unknown, origin: Origin, files: Files) {
    const onRead = (parent: object, key: string): void =>
      void this.#readKeys.set(parent, (this.#readKeys.get(parent) ?? new Set<string>()).add(key))
    this.root = new Field(value, { ...origin, onRead, isLikeGo: true })
    this.files = files
  }

  /** Accepts values that have no effect in MOSN either. */
  skip(parent: Field, ...keys: string[]): void {
    for (const key of keys) this.#skipped.add(parent.get(key).value)
  }

  /** Accepts values that concern only MOSN's own process, and lists them in a notice. */
  ignore(parent: Field, ...keys: string[]): void {
    this.skip(parent, ...keys)
    for (const key of keys) if (!isZero(parent.get(key).value)) this.#ignoredKeys.add(key)
  }

  /** @param problem continues a sentence that begins with the path. */
  reject(field: Field, problem: string): void {
    this.#skipped.add(field.value)
    this.#problems.add(field.describe(problem))
  }

  /** Adds a notice about behaviour that differs from MOSN's. */
  differ(notice: string): void {
    this.#differences.add(notice)
  }

  /** Returns the notices. @throws SETTEE_MESH_BAD_CONFIG with all unsupported settings. */
  finish(): string[] {
    this.#rejectUnread(this.root)
    const problems = [...this.#problems]
    if (problems.length > 0) {
      const lines = problems.slice(0, maxListedProblems).map((one) => `\n  ${one}`)
      throw badConfig(
        `Settee cannot run this configuration of MOSN; remove or replace these settings (${problems.length}):${lines.join('')}`,
      )
    }
    const ignored = [...this.#ignoredKeys].join(', ')
    const notice = `these keys concern only MOSN's own process, and are ignored: ${ignored}`
    return [...(ignored === '' ? [] : [notice]), ...this.#differences]
  }

  #rejectUnread(field: Field): void {
    const { value } = field
    if (this.#skipped.has(value)) return
    if (Array.isArray(value)) for (const item of field.list()) this.#rejectUnread(item)
    if (!isFields(value)) return
    const readKeys = new Set(this.#readKeys.get(value))
    for (const child of field.entries()) {
      if (readKeys.has(child.key)) this.#rejectUnread(child)
      else if (!isZero(child.value)) this.reject(child, 'is not supported')
    }
  }
}

/** Go cannot tell such a value from an absent one, and MOSN's own dumps contain many. */
export function isZero(value: unknown): boolean {
  if (Array.isArray(value)) return value.length === 0
  return isFields(value) ? Object.values(value).every(isZero) : !value || value === '0s'
}

/** Reads a duration of Go, such as `1m30s`, and rounds it up. 0 and absence give `fallbackMs`. */
export function readGoDuration(field: Field, fallbackMs: number): number {
  const text = field.text('0')
  if (text === '0') return fallbackMs
  // Go needs a unit.
  const totalMs = isDuration(text) ? durationMsOf(text) : undefined
  if (totalMs === undefined || totalMs > longestTimerMs)
    field.refuse('must be a duration of less than 24 days, such as "500ms" or "1m30s"')
  return Math.ceil(totalMs) || fallbackMs
}
