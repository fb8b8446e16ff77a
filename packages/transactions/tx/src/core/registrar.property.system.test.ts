/**
 * Random transactions register branches on a few rows, wait, give up and end, while proposals are
 * applied late. After every step, no waiter that could proceed is asleep, there is no deadlock, and
 * no waiter has been overtaken more often than the limit allows.
 */
import assert from 'node:assert/strict'
import { it } from 'node:test'
import * as fc from 'fast-check'
import { GlobalStatus } from '../protocol/status.ts'
import { eachRow, type LockWaiter } from './lock-queue.ts'
import { rolledBack } from '../../test/support/core/fixtures.ts'
import { LockFixture } from '../../test/support/core/lock-waits.ts'

const maxOvertakes = 3
const rowCount = 5

type Choice = readonly [action: number, who: number, rows: number, elapsedMs: number]
const choice = fc.tuple(fc.nat(11), fc.nat(1000), fc.nat(255), fc.nat(30))

class Walk {
  readonly fixture = new LockFixture({ maxOvertakes })
  readonly xids: string[] = []
  #askCount = 0
  /** Waiters that were allowed to overtake at some time. */
  readonly #passed = new Set<object>()

  readonly #values: readonly string[]

  /** @param values the choices for the constraint locks of a request. */
  constructor(values: readonly string[]) {
    this.#values = values
    const { queue } = this.fixture.registrar
    const allowOvertaking = queue.allowOvertaking.bind(queue)
    queue.allowOvertaking = (behind, ahead) => {
      this.#passed.add(ahead)
      allowOvertaking(behind, ahead)
    }
  }

  step([action, who, rows, elapsedMs]: Choice): void {
    const { fixture, xids } = this
    fixture.scenario.now += elapsedMs
    const xid = xids[who % xids.length]
    if (action <= 2 || xid === undefined) xids.push(fixture.scenario.begin(`t${xids.length}`, 1e6))
    else if (action <= 8) this.#ask(xid, rows, who)
    else if (action === 9) fixture.apply()
    else if (action === 10) fixture.registrar.expire(fixture.scenario.now)
    else this.#end(xid, who)
    this.#check()
  }

  endAll(): void {
    for (const xid of this.xids) {
      this.fixture.apply()
      this.#end(xid, 0)
    }
    this.fixture.apply()
  }

  #ask(xid: string, rows: number, who: number): void {
    const keys = Array.from({ length: rowCount }, (_, key) => key).filter(
      (key) => (rows & (1 << key)) !== 0,
    )
    const waitMs = who % 5 === 0 ? 0 : 200
    const fields = { waitMs, isApplied: who % 3 !== 0, holdsRowLocks: who % 7 === 0 }
    const [holds = '', awaits = ''] = [this.#values[rows >> 5], this.#values[(who >> 3) % 8]]
    this.fixture.ask(`${this.#askCount++}`, xid, keys.join(','), { ...fields, holds, awaits })
  }

  #end(xid: string, who: number): void {
    const { fixture } = this
    fixture.take(fixture.scenario[who % 2 === 0 ? 'commit' : 'rollback'](xid))
    const transaction = fixture.scenario.transaction(xid)
    const isRollback = transaction.status === GlobalStatus.Rollbacking
    if (!isRollback) return
    for (const { branchId } of transaction.branches.toReversed()) {
      fixture.take(fixture.scenario.end(xid, branchId, rolledBack))
    }
  }

  #check(): void {
    const { queue } = this.fixture.registrar
    for (const waiter of queue) {
      if (waiter.isTrying) continue
      // A waiter that is trying wakes the next waiters when it finishes.
      const isBehindTrying = [...eachRow(waiter)].some((row) =>
        [...queue.queueOf(row)].some(({ isTrying }) => isTrying),
      )
      assert.ok(
        isBehindTrying || queue.findObstacle(waiter) !== null,
        `${waiter.xid} sleeps although it could proceed`,
      )
      assert.ok(!this.#waitsForItself(waiter.xid), `${waiter.xid} waits for itself`)
      if (this.#passed.has(waiter)) continue
      // Requests that were proposed before the limit was reached are still in flight, one for each
      // row.
      const limit = maxOvertakes + rowCount
      assert.ok(waiter.overtakenCount <= limit, `passed ${waiter.overtakenCount} times`)
    }
  }

  /** A simple reference implementation that considers only held locks. */
  #waitsForItself(xid: string): boolean {
    const seen = new Set<string>()
    const open = [xid]
    for (const one of open) {
      for (const holder of this.#holdersAgainst(one)) {
        if (holder === xid) return true
        if (!seen.has(holder)) open.push(holder)
        seen.add(holder)
      }
    }
    return false
  }

  *#holdersAgainst(xid: string): Iterable<string> {
    const { locks } = this.fixture.scenario.state
    for (const waiter of this.fixture.registrar.queue.waitersOf(xid) as Set<LockWaiter<unknown>>) {
      if (waiter.isTrying) continue
      const awaited = waiter.awaited?.[0]?.keys ?? []
      for (const lock of locks) if (lock.xid !== xid && awaited.includes(lock.key)) yield lock.xid
      for (const { resourceId, table, key } of eachRow(waiter)) {
        const holder = locks.get(resourceId, table, key)?.xid
        if (holder !== undefined && holder !== xid) yield holder
      }
    }
  }
}

async function checkWalks(values: readonly string[]): Promise<void> {
  let waitCount = 0
  await fc.assert(
    fc.property(fc.array(choice, { minLength: 40, maxLength: 150 }), (choices) => {
      const walk = new Walk(values)
      for (const one of choices) {
        walk.step(one)
        waitCount += walk.fixture.registrar.waiterCount
      }
      // When all have ended, all have been answered.
      walk.endAll()
      assert.equal(walk.fixture.registrar.waiterCount, 0)
      assert.equal(walk.fixture.scenario.state.locks.size, 0)
    }),
    { numRuns: 300, seed: 20_261_121 },
  )
  assert.ok(waitCount > 10_000, `${waitCount} waits`)
}

it('no waiter sleeps when it could proceed, is deadlocked, or is overtaken too often', () =>
  checkWalks([]))

it('the same holds with constraint locks', () => checkWalks(['v', 'v', 'w', 'v,w']))
