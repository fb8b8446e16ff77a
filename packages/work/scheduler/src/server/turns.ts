/** Runs the requests for one name in their order, so that each sees the effect of the one before. */
export class Turns {
  /** The last request for each name. */
  readonly #requests = new Map<string, Promise<unknown>>()

  run<Result>(name: string, work: () => Promise<Result>): Promise<Result> {
    const result = Promise.resolve(this.#requests.get(name)).then(work)
    const forget = (): unknown => this.#requests.get(name) === ended && this.#requests.delete(name)
    const ended: Promise<unknown> = result.then(forget, forget)
    this.#requests.set(name, ended)
    return result
  }
}
