/** The log lines and the progress of unfinished messages and dead letters, in memory only. */
import { maxAttemptLineLength, type AttemptLine, type AttemptNote } from '@settee/kit/internal'
import type { Subscription } from '../core/subscription.ts'

export interface MessageNotes {
  /** Those of all attempts, oldest first. */
  readonly lines: AttemptLine[]
  /** The attempt that has reported `done` and `total`. */
  attempt: number
  done: number
  total: number
  /** The delivery that has sent the last note, and how many lines it has logged. */
  receipt: string
  lineCount: number
}

const maxLinesPerMessage = 200
/** In characters. Beyond it, the messages with the oldest notes lose them. */
const maxTotalLength = 16 * 2 ** 20
const overheadLength = 100

export class AttemptNotes {
  readonly #notes = new Map<string, MessageNotes>()
  #length = 0

  find({ id }: Subscription, offset: number): MessageNotes | undefined {
    return this.#notes.get(`${id}.${offset}`)
  }

  add(subscription: Subscription, offset: number, receipt: string, note: AttemptNote): void {
    const key = `${subscription.id}.${offset}`
    const notes = this.#take(key) ?? {
      lines: [],
      attempt: 0,
      done: 0,
      total: 0,
      receipt,
      lineCount: 0,
    }
    const { done, total, linesBefore, lines } = note
    const knownCount = notes.receipt === receipt ? notes.lineCount : 0
    for (const { at, text } of lines.slice(Math.max(knownCount - linesBefore, 0)))
      notes.lines.push({ at, text: Buffer.from(text.slice(0, maxAttemptLineLength)).toString() })
    notes.lines.splice(0, notes.lines.length - maxLinesPerMessage)
    notes.receipt = receipt
    notes.lineCount = Math.max(knownCount, linesBefore + lines.length)
    if (total > 0)
      Object.assign(notes, { attempt: subscription.taskAt(offset)?.attempt, done, total })
    this.#notes.set(key, notes)
    this.#length += lengthOf(notes)
    while (this.#length > maxTotalLength) this.#take(this.#notes.keys().next().value!)
  }

  remove({ id }: Subscription, offset: number): void {
    if (this.#notes.size > 0) this.#take(`${id}.${offset}`)
  }

  #take(key: string): MessageNotes | undefined {
    const notes = this.#notes.get(key)
    if (this.#notes.delete(key)) this.#length -= lengthOf(notes!)
    return notes
  }
}

function lengthOf({ lines }: MessageNotes): number {
  return lines.reduce((sum, { text }) => sum + text.length + overheadLength, overheadLength)
}
