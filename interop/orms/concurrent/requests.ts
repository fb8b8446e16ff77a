/**
 * Sends 100 requests in one tick through a small pool, and fails every second one after its write.
 * Afterwards the table must hold exactly the entries of the others. A library that runs a statement
 * in the context of another request loses an entry, keeps one, or is refused.
 */
import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { barrier } from '@settee/tx'
import type { Library, OpenLibrary, Write } from './library.ts'
import { checkMissingAwait } from './missing-await.ts'
import { createSetup, type Setup } from './setup.ts'

const requestCount = 100
/** The requests of another kind that run among them. */
const bystanderCount = 10

class Declined extends Error {}

interface Request {
  /** Surrounds the work with a global transaction, or with nothing. */
  readonly isGlobal: boolean
  readonly isKept: boolean
  readonly id: number
  readonly work: () => PromiseLike<unknown>
}

type Named<Value> = readonly [name: string, value: Value]

/** @param rounds whether the requests of one round use all forms, or each form gets a round. */
export function testRequests(library: Library, rounds: 'mixed' | 'each form'): void {
  const group = <Form>(forms: Named<Form>[]): Named<Form[]>[] =>
    rounds === 'mixed'
      ? [['all forms', forms.map(([, form]) => form)]]
      : forms.map(([name, form]) => [name, [form]])

  suite(`${library.name} with ${requestCount} concurrent requests`, () => {
    for (const [dialect, modes] of Object.entries(library.modes)) {
      for (const mode of modes) {
        test(`on ${dialect} in ${mode} mode, only successful requests keep rows`, async (t) => {
          await using stack = new AsyncDisposableStack()
          const setup = await createSetup(stack, dialect as Setup['dialect'], mode)
          const open = await library.open(setup)
          const load = new Load(setup, open)
          for (const [name, forms] of group(formsOf(open)))
            await t.test(name, () => load.checkTransactions(forms))
          await t.test('a missing await rolls back', () => checkMissingAwait(setup, open))
          // A barrier refuses `postgres`.
          if (mode === 'XA' || library.name === 'postgres') return
          for (const [name, writes] of group(localWritesOf(open)))
            await t.test(`${name} behind a barrier`, () => load.checkBarrier(writes))
        })
      }
    }
  })
}

/** Two neighbours get the same choice, so that each choice both commits and rolls back. */
function pick<Value>(values: readonly Value[], index: number): Value {
  return values[Math.floor(index / 2) % values.length]!
}

function localWritesOf(open: OpenLibrary): Named<Write<unknown>>[] {
  const write = Object.values(open.writes)[0]!
  const savepoints: Write<unknown> = async (local, id) => {
    await open.nest(local, async (inner) => {
      await write(inner, id)
    })
    // InnoDB keeps a gap lock for an undone INSERT, on which neighbours would deadlock.
    const undone = async (inner: unknown): Promise<void> => {
      await open.rowsOf(inner, `DELETE FROM entry WHERE id = ${id + 1}`)
      throw new Declined()
    }
    await assert.rejects(async () => open.nest(local, undone), Declined)
  }
  return [...Object.entries(open.writes), ['savepoints', savepoints]]
}

function formsOf(open: OpenLibrary): Named<Write<unknown>>[] {
  const local = Object.entries(open.transactions).flatMap(([form, transaction]) =>
    localWritesOf(open).map(([name, write]): Named<Write<unknown>> => [
      `${name} in ${form}`,
      (_, id) =>
        transaction(async (db) => {
          await write(db, id)
        }),
    ]),
  )
  return [...Object.entries({ ...open.writes, ...open.standaloneWrites }), ...local]
}

class Load {
  readonly #setup: Setup
  readonly #open: OpenLibrary
  #lastId = 0

  constructor(setup: Setup, open: OpenLibrary) {
    this.#setup = setup
    this.#open = open
  }

  /** The bystanders write outside of global transactions. */
  async checkTransactions(forms: readonly Write<unknown>[]): Promise<void> {
    assert.ok(forms.length <= requestCount / 2)
    const requests = Array.from({ length: requestCount }, (_, index) =>
      this.#createRequest(pick(forms, index), true, index % 2 === 1),
    )
    await this.#send([...requests, ...this.#createBystanders(forms, false)])
  }

  /** The bystanders are global transactions that roll back. */
  async checkBarrier(writes: readonly Write<unknown>[]): Promise<void> {
    const open = this.#open
    const { dialect } = this.#setup
    const barriers = Object.values(open.transactions).map((transaction) =>
      barrier({ dialect, transaction, rowsOf: (local, text) => open.rowsOf(local, text) }),
    )
    if (open.once !== undefined) barriers.push(open.once)
    const ids = Array.from({ length: requestCount }, () => this.#nextId())
    const runs = ids.map(() => 0)
    const deliver = (id: number, index: number, isKept: boolean): Request => {
      const once = pick(barriers, index / writes.length)
      const handle = async (local: unknown): Promise<void> => {
        runs[index]!++
        await pick(writes, index)(local, id)
        if (!isKept) throw new Declined()
      }
      return { id, isKept, isGlobal: false, work: () => once(`message ${id}`, handle) }
    }
    const forms = formsOf(open).map(([, form]) => form)
    const first = ids.map((id, index) => deliver(id, index, index % 2 === 1))
    await this.#send([...first, ...this.#createBystanders(forms.toReversed(), true)])
    await this.#send(ids.map((id, index) => deliver(id, index, true)))
    const expected = first.map(({ isKept }) => (isKept ? 1 : 2))
    assert.deepEqual(runs, expected, 'a second delivery runs only the work that had failed')
  }

  #nextId(): number {
    return (this.#lastId += 10)
  }

  #createRequest(write: Write<unknown>, isGlobal: boolean, isKept: boolean): Request {
    const id = this.#nextId()
    return { id, isGlobal, isKept, work: () => write(this.#open.db, id) }
  }

  #createBystanders(forms: readonly Write<unknown>[], isGlobal: boolean): Request[] {
    return Array.from({ length: bystanderCount }, (_, index) =>
      this.#createRequest(forms[index % forms.length]!, isGlobal, !isGlobal),
    )
  }

  async #send(requests: readonly Request[]): Promise<void> {
    const allBegun = Promise.withResolvers<void>()
    let begunCount = 0
    const serve = async ({ isGlobal, isKept, work }: Request): Promise<void> => {
      const run = async (): Promise<void> => {
        if (++begunCount === requests.length) allBegun.resolve()
        await allBegun.promise
        await work()
        if (!isKept) throw new Declined()
      }
      try {
        await (isGlobal ? this.#setup.tx.run({ name: 'request', timeoutMs: 120_000 }, run) : run())
      } catch (error) {
        if (!(error instanceof Declined) || isKept) throw error
      }
    }
    const served = requests.map(serve)
    await Promise.allSettled(served)
    await Promise.all(served)
    await this.#setup.untilAllEnded()

    const stored = await this.#read(
      `SELECT id FROM entry WHERE id >= ${requests[0]!.id} ORDER BY id`,
    )
    assert.deepEqual(
      stored.map(({ id }) => id),
      requests.flatMap(({ id, isKept }) => (isKept ? [id, id + 1] : [])),
    )
  }

  async #read(text: string): Promise<Record<string, unknown>[]> {
    return (this.#setup.database?.query(text) ?? this.#open.rowsOf(this.#open.db, text)) as never
  }
}
