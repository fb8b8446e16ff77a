/**
 * Every order in which try (t), confirm (c) and cancel (x) of one branch can reach a real store.
 * The test plays the coordinator, and also sends sequences that no coordinator would.
 */
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { test } from 'node:test'
import { systemClock } from '@settee/kit'
import { runWithXid, tcc, type Barrier, type TccStep } from '@settee/tx'
import type { Resource, TransactionHost } from '@settee/tx/internal/resource'

export const trailDdl =
  'CREATE TABLE trail (xid CHAR(36), letter CHAR(1)); CREATE INDEX ix_trail ON trail (xid)'

export interface Faults {
  /** The work fails with `wanted`. */
  readonly fails?: boolean
  /** Awaited within the local transaction, where there is one. */
  readonly meanwhile?: () => Promise<void>
}

export interface Source {
  /** Records the letter inside its barrier. */
  write(step: TccStep, letter: string, faults?: Faults): Promise<boolean>
  /** What is committed, in any order. */
  read(xid: string): Promise<string[]>
  /** The number of callers that wait for a database lock. Default: all, from the start. */
  readonly countWaiting?: () => Promise<number>
}

const asOtherRequest = AsyncLocalStorage.snapshot()

export function sqlSource<Connection>(
  once: Barrier<Connection>,
  run: (connection: Connection, sql: string) => unknown,
  query: (sql: string) => Promise<unknown>,
): Source {
  return {
    write: (step, letter, { fails = false, meanwhile } = {}) =>
      once(step, async (db) => {
        await run(db, `INSERT INTO trail VALUES ('${step.xid}', '${letter}')`)
        if (meanwhile !== undefined) await asOtherRequest(meanwhile)
        if (fails) throw new Error('wanted')
      }),
    async read(xid) {
      const rows = await query(`SELECT letter FROM trail WHERE xid = '${xid}'`)
      return (rows as { letter: string }[]).map(({ letter }) => letter)
    },
  }
}

/**
 * Delivers a try, confirm or cancel to a process that knows nothing of the others.
 * @returns the outcome.
 */
export async function deliver(
  { xid, fence = false }: { readonly xid: string; readonly fence?: boolean },
  letter: string,
  work: (step: TccStep) => unknown,
): Promise<string> {
  const branchId = 2n ** 62n + 1n
  let resource!: Resource
  const port = { registerBranch: async () => branchId, async reportBranch() {} }
  const resources = { port, clock: systemClock, add: (one: Resource) => (resource = one) }
  const run = (_: object, step: TccStep) => work(step)
  const definition = { name: 'note', fence, try: run, confirm: run, cancel: run }
  const action = tcc({ resources } as unknown as TransactionHost, definition)
  const applicationData = JSON.stringify({ actionContext: { useTCCFence: fence } })
  try {
    if (letter === 't') await runWithXid(xid, () => action({}))
    else if (letter === 'c') await resource.commitBranch(xid, branchId, applicationData)
    else await resource.rollbackBranch(xid, branchId, undefined, applicationData)
    return 'ok'
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    // If two sessions wait for an INSERT that is rolled back, InnoDB aborts one of them.
    if (code === 'ER_LOCK_DEADLOCK') return deliver({ xid, fence }, letter, work)
    if (code === 'SETTEE_TX_BARRIER_REFUSED') return 'refused'
    if (message.includes('wanted')) return 'failed'
    throw error
  }
}

/** The expected outcome of letters that arrive one by one. The work of a capital letter fails. */
function expect(letters: readonly string[]): { answers: string[]; trail: string[] } {
  const trail: string[] = []
  let isCancelled = false
  const answers = letters.map((given) => {
    const letter = given.toLowerCase()
    if (letter === 'x' ? trail.includes('c') : isCancelled) return 'refused'
    if (letter === 'c' && !trail.includes('t')) return 'refused'
    const hasWork = !trail.includes(letter) && (letter === 't' || trail.includes('t'))
    if (hasWork && given !== letter) return 'failed'
    if (hasWork) trail.push(letter)
    isCancelled ||= letter === 'x'
    return 'ok'
  })
  return { answers, trail: trail.toSorted() }
}

function ordersOf<One>(all: readonly One[]): One[][] {
  if (all.length === 0) return [[]]
  return [...new Set(all)].flatMap((first) =>
    ordersOf(all.toSpliced(all.indexOf(first), 1)).map((rest) => [first, ...rest]),
  )
}

export function testOrders(name: string, source: Source, fence = false): void {
  // Prefixes of an order cover the messages that are lost or delayed forever.
  test(`${name}: all 90 orders of two tries, two confirms and two cancels`, async () => {
    const orders = ordersOf('ttccxx'.split(''))
    assert.equal(orders.length, 90)
    for (const order of orders) {
      const xid = randomUUID()
      const answers: string[] = []
      for (const letter of order) {
        answers.push(await deliver({ xid, fence }, letter, (step) => source.write(step, letter)))
        const trail = (await source.read(xid)).toSorted()
        assert.deepEqual(
          { order, answers, trail },
          { order, ...expect(order.slice(0, answers.length)) },
        )
      }
    }
  })

  test(`${name}: in each state, any two overlap any one that commits or fails`, async () => {
    for (const before of ['', 't', 'tc', 'tx', 'x']) {
      for (const first of 'tcxTCX') {
        for (const rivals of ['tt', 'tc', 'tx', 'cc', 'cx', 'xx']) {
          await checkOverlap(source, fence, before.split(''), `${first}${rivals}`.split(''))
        }
      }
    }
  })
}

/** The first stays in its work until the others wait for it or have ended. Some order must explain it. */
async function checkOverlap(source: Source, fence: boolean, before: string[], letters: string[]) {
  const xid = randomUUID()
  const send = (given: string, faults?: Faults) => {
    const letter = given.toLowerCase()
    const fails = given !== letter
    return deliver({ xid, fence }, letter, (step) =>
      source.write(step, letter, { ...faults, fails }),
    )
  }
  for (const letter of before) await send(letter)
  let runningCount = 2
  let rivals: Promise<string>[] | undefined
  const sendRivals = () =>
    (rivals ??= letters.slice(1).map((one) => send(one).finally(() => runningCount--)))
  const areAllWaiting = async () => ((await source.countWaiting?.()) ?? 2) >= runningCount
  async function meanwhile(): Promise<void> {
    void sendRivals()
    do await new Promise(setImmediate)
    while (!(await areAllWaiting()))
  }
  const first = send(letters[0]!, { meanwhile })
  // A step without work cannot be paused, so all three steps race.
  if (expect([...before, letters[0]!.toUpperCase()]).answers.at(-1) === 'failed') await first
  const answers = await Promise.all([first, ...sendRivals()])
  const trail = (await source.read(xid)).toSorted()
  const isExplained = ordersOf([0, 1, 2]).some((order) => {
    const expected = expect([...before, ...order.map((index) => letters[index]!)])
    const isSame = order.every(
      (index, at) => answers[index] === expected.answers[before.length + at],
    )
    return isSame && expected.trail.join() === trail.join()
  })
  assert.ok(isExplained, JSON.stringify({ before, letters, answers, trail }))
}
