/**
 * What one session listens to. A push only says "look again", and is repeated until the client has
 * read the document or says that it has it.
 */
import type { Clock, Timer } from '@settee/kit'
import type { Configs, Held } from './configs.ts'
import { errorCodes, refusal } from './errors.ts'
import type { Session } from './service.ts'

const maxListenedCount = 10_000
const pushAgainMs = 5000

export function checkListenedCount(count: number): void {
  if (count <= maxListenedCount) return
  throw refusal(errorCodes.tooLarge, `a client listens to at most ${maxListenedCount} documents`)
}

export class Subscriber {
  readonly #configs: Configs
  readonly #session: Session
  readonly #clock: Clock
  readonly #listened = new Map<string, { held: Held; readonly unwatch: () => void }>()
  #timer: Timer | undefined

  constructor(configs: Configs, session: Session, clock: Clock) {
    this.#configs = configs
    this.#session = session
    this.#clock = clock
    void session.closed.then(() => this.#close())
  }

  listen(held: Held): void {
    const id = JSON.stringify(held.key)
    if (this.#listened.has(id)) return this.note(held)
    checkListenedCount(this.#listened.size + 1)
    const one = {
      held,
      unwatch: this.#configs.watch(held.key, (): void => this.#compare(one.held)),
    }
    this.#listened.set(id, one)
  }

  /** The client has this now. */
  note(held: Held): void {
    const one = this.#listened.get(JSON.stringify(held.key))
    if (one !== undefined) one.held = held
  }

  forget({ key }: Held): void {
    this.#listened.get(JSON.stringify(key))?.unwatch()
    this.#listened.delete(JSON.stringify(key))
  }

  #compare(held: Held): void {
    if (!this.#configs.isStale(held)) return
    this.#session.push('ConfigChangeNotifyRequest', { ...held.key })
    this.#timer ??= this.#clock.after(pushAgainMs, () => {
      this.#timer = undefined
      for (const one of this.#listened.values()) this.#compare(one.held)
    })
  }

  #close(): void {
    this.#timer?.cancel()
    for (const { held } of this.#listened.values()) this.forget(held)
  }
}
