/**
 * Keeps the logs and progress of attempts in memory. Losing them is acceptable, because
 * failure-log.ts stores the lines of dead runs, and the worker also logs every line. A handler that
 * logs a lot evicts only the logs of its own older attempts.
 */
import { maxLineLength, type Line, type Note } from '../protocol/worker-api.ts'

export interface Page {
  traceId: string
  done: number
  total: number
  /** The newest lines. The last of these lines has the line number `lineCount`. */
  readonly lines: Line[]
  lineCount: number
  /** The saga or workflow, if the attempt belongs to one and has logged. */
  owner?: string
}

interface HandlerLogs {
  readonly pages: Map<number, Page>
  weight: number
}

/** Sizes are in characters, plus 100 for each line and each attempt. */
const maxHandlerSize = 2 ** 20
const maxTotalSize = 16 * maxHandlerSize
const itemOverhead = 100
const maxLines = 1000

/** Copies the start of a text. A slice would keep the whole original string in memory. */
export function copyPrefix(text: string, maxLength: number): string {
  return text === '' ? text : Buffer.from(text.slice(0, maxLength)).toString()
}

export class AttemptLogs {
  readonly #byHandler = new Map<string, HandlerLogs>()
  readonly #pages = new Map<number, Page>()
  /** By the `callName` of a saga or workflow: its pages, oldest first. */
  readonly #byOwner = new Map<string, Map<Page, HandlerLogs>>()
  #totalSize = 0

  /** Returns undefined if the attempt has logged nothing, or its log was evicted. */
  pageOf(token: number): Readonly<Page> | undefined {
    return this.#pages.get(token)
  }

  /** Returns the lines of all attempts of a saga or workflow, oldest first. */
  linesOf(owner: string): Line[] {
    return [...(this.#byOwner.get(owner)?.keys() ?? [])].flatMap(({ lines }) => lines)
  }

  erase(owner: string): void {
    for (const [page, handlerLogs] of this.#byOwner.get(owner) ?? [])
      this.#dropLines(handlerLogs, page, Infinity)
  }

  append(handler: string, note: Note, owner?: string): void {
    const { token, traceId, done, total, linesBefore, lines } = note
    if (!this.#byHandler.has(handler)) this.#byHandler.set(handler, { pages: new Map(), weight: 0 })
    const handlerLogs = this.#byHandler.get(handler)!
    let page = handlerLogs.pages.get(token)
    if (page === undefined) {
      this.#pages.set(token, (page = { traceId, done, total, lines: [], lineCount: 0 }))
      this.#adjustSize(handlerLogs, itemOverhead)
    }
    if (owner !== undefined && lines.length > 0) {
      page.owner = owner
      this.#byOwner.set(owner, (this.#byOwner.get(owner) ?? new Map()).set(page, handlerLogs))
    }
    // Move the attempt to the end of the map, so that the least recently updated attempt is evicted
    // first.
    handlerLogs.pages.delete(token)
    handlerLogs.pages.set(
      token,
      Object.assign(page, { traceId: copyPrefix(traceId, itemOverhead), done, total }),
    )
    // If some lines were lost, drop the lines stored before the gap, because their line numbers
    // would be wrong.
    if (linesBefore > page.lineCount) this.#dropLines(handlerLogs, page, Infinity)
    for (const { at, text } of lines.slice(Math.max(page.lineCount - linesBefore, 0))) {
      page.lines.push({ at, text: copyPrefix(text, maxLineLength) })
      this.#adjustSize(handlerLogs, itemOverhead + page.lines.at(-1)!.text.length)
    }
    page.lineCount = Math.max(page.lineCount, linesBefore + lines.length)
    this.#dropLines(handlerLogs, page, page.lines.length - maxLines)
    while (handlerLogs.weight > maxHandlerSize) this.#evictOldest(handlerLogs)
    while (this.#totalSize > maxTotalSize) {
      this.#evictOldest(
        this.#byHandler.values().reduce((one, other) => (other.weight > one.weight ? other : one)),
      )
    }
  }

  #evictOldest(handlerLogs: HandlerLogs): void {
    const [token, page] = handlerLogs.pages.entries().next().value!
    if (page.lines.length > 0)
      return this.#dropLines(handlerLogs, page, Math.ceil(page.lines.length / 2))
    handlerLogs.pages.delete(token)
    this.#pages.delete(token)
    const ownPages = this.#byOwner.get(page.owner ?? '')
    if (ownPages?.delete(page) && ownPages.size === 0) this.#byOwner.delete(page.owner!)
    this.#adjustSize(handlerLogs, -itemOverhead)
  }

  #dropLines(handlerLogs: HandlerLogs, { lines }: Page, count: number): void {
    for (const { text } of lines.splice(0, count))
      this.#adjustSize(handlerLogs, -itemOverhead - text.length)
  }

  #adjustSize(handlerLogs: HandlerLogs, weight: number): void {
    handlerLogs.weight += weight
    this.#totalSize += weight
  }
}
