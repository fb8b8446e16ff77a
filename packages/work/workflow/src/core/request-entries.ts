/**
 * The entries of requests, and the state that follows from them. They are stored.
 *
 *     signal ─► request ─► the operations of its handler ─► answer
 */

interface Signal {
  readonly request?: string
  readonly event?: unknown
}

/** The handler receives a request. The value is what the schema returned, in a list. */
export interface RequestEntry {
  readonly is: 'request'
  readonly signal: number
}

/**
 * The scheduler recognises it by its first two fields, so {@link buildAnswer} must create it. The
 * value is the answer in a list, or the error.
 */
export interface AnswerEntry {
  readonly is: 'answer'
  readonly to: string
  readonly signal: number
  /** `failed` includes a handler's refusal. `unhandled` means that no handler has run. */
  readonly status: 'succeeded' | 'failed' | 'unhandled'
  readonly value?: string | undefined
}

/**
 * A request's signal has this and its name as `event`, which no wait can match. A worker of 0.3.0
 * therefore keeps it as an unread event.
 */
export const requestEventPrefix = 'request '

/** Begins the key of the scope around a handler's operations. */
export const handlerScopePrefix = 'handle('

export function nameOfRequest({ event = '' }: Signal): string {
  return String(event).slice(requestEventPrefix.length)
}

export function buildAnswer(
  signals: readonly Signal[],
  { signal, status, value }: Omit<AnswerEntry, 'is' | 'to'>,
): AnswerEntry {
  return { is: 'answer', to: signals[signal]!.request!, signal, status, value }
}

export class RequestLog {
  /** By the index of the signal. */
  readonly answers = new Map<number, AnswerEntry>()
  /** The length of the script at a handler's last answer. Callers rely on all that precedes it. */
  answeredUntil = 0

  add(answer: AnswerEntry, scriptLength: number): void {
    this.answers.set(answer.signal, answer)
    if (answer.status !== 'unhandled') this.answeredUntil = scriptLength
  }
}
