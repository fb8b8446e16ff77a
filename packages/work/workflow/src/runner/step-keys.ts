/** Builds the idempotency keys of a workflow's steps, in the form that its history has settled. */
import { fitsHeader, toHeaderKey } from '@settee/scheduler/internal/durable'
import type { Entry } from '../core/entries.ts'
import { tagPrefixOf, type Operation } from '../core/operation.ts'
import type { Identity } from './request.ts'

export class StepKeys {
  readonly #prefix: string
  /** `open`: all keys so far are the same in both forms. */
  #form: 'plain' | 'open' | 'header' = 'plain'

  constructor(identity: Identity) {
    this.#prefix = `workflow ${identity.name}/${encodeURIComponent(identity.id)}/${tagPrefixOf(identity)}`
  }

  onEntry(entry: Entry): void {
    if (entry.is === 'start' && entry.keyForm === 2) this.#form = 'open'
    if (entry.is === 'headerKeys') this.#form = 'header'
    // A worker of 0.3.0 has made this attempt, with the plain key.
    if (entry.is === 'attempt' && this.needsEntry(entry.key)) this.#form = 'plain'
  }

  /** Whether the entry `headerKeys` must precede an attempt of the step `key`. */
  needsEntry(key: string): boolean {
    return this.#form === 'open' && !(fitsHeader(key) && fitsHeader(this.#prefix))
  }

  keyOf({ effectKey }: Pick<Operation, 'effectKey'>): string {
    const key = this.#prefix + effectKey
    return this.#form === 'header' ? toHeaderKey(key) : key
  }
}
