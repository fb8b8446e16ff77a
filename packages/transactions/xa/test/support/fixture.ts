/**
 * The fixture of each XA test: a coordinator, and an application with one connection through a
 * relay.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { createMemoryJournal } from '@settee/journal/internal'
import { startRelay, type TestRelay } from '@settee/test-support/relay'
import { createTx, type Tx } from '@settee/tx'
import type { BranchPort, Resource } from '@settee/tx/internal/resource'
import { createTxServer, type TxServer } from '@settee/tx/internal/server'
import type { XaBranch } from '../../src/database.ts'
import type { Bank, TestPool } from './bank.ts'
import { until } from '@settee/test-support/until'

export const debit = 'UPDATE account SET money = money - 30 WHERE id = 1'
export const credit = 'UPDATE account SET money = money + 30 WHERE id = 2'
/** The applicationData that the coordinator stores for a Settee branch. */
export const withProof = '{"reportsPhaseOne":true}'
const resourceId = 'bank'

export class Fixture {
  readonly bank: Bank
  readonly branches: XaBranch[] = []
  readonly #stops: (() => unknown)[] = []
  server!: TxServer
  relay!: TestRelay
  tx!: Tx
  pool!: TestPool
  resource!: Resource
  /** A hook that runs between a registration and its response. */
  onRegistered: (branch: XaBranch) => unknown = () => {}

  constructor(bank: Bank) {
    this.bank = bank
  }

  async start(): Promise<void> {
    const journal = createMemoryJournal()
    this.server = createTxServer({ port: 0, journal, onFailed: assert.ifError })
    await this.server.start()
    const stack = new AsyncDisposableStack()
    this.relay = await startRelay(stack, this.bank.login.port)
    this.#stops.push(
      () => this.server.stop(),
      () => stack.disposeAsync(),
    )
    this.startApplication()
  }

  startApplication(): void {
    const tx = (this.tx = createTx({ applicationId: 'bank', address: this.server.address }))
    const real = tx.resources.port
    const port: BranchPort = {
      isLockable: real.isLockable.bind(real),
      reportBranch: real.reportBranch.bind(real),
      registerBranch: async (registration) => {
        const branch = { xid: registration.xid, branchId: await real.registerBranch(registration) }
        this.branches.push(branch)
        await this.onRegistered(branch)
        return branch.branchId
      },
    }
    const add = (resource: Resource): void => tx.resources.add((this.resource = resource))
    // Simulates a called service, where only the coordinator can prevent a partial commit.
    const resources = { ...tx.resources, port, add, holdCommit: () => undefined }
    const host = { resources, status: (xid: string) => tx.status(xid) }
    const options = { resourceId, lockWaitMs: 200 }
    const pool = (this.pool = this.bank.open(host, { port: this.relay.port, size: 1 }, options))
    this.#stops.push(
      () => pool.end(),
      () => tx.close(),
    )
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0).toReversed()) await stop()
  }

  run<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.tx.run({ name: 'transfer' }, work)
  }

  /** Runs `work`, and then fails. */
  async rollBack(work: () => Promise<unknown>): Promise<void> {
    await assert.rejects(
      this.run(() => work().then(() => assert.fail('on purpose'))),
      /on purpose/,
    )
  }

  /**
   * Sends statements on one connection. The errors of statements that begin with `!` are ignored.
   */
  async send(...statements: readonly string[]): Promise<void> {
    const client = await this.pool.connect()
    try {
      for (const sql of statements) {
        await (sql.startsWith('!') ? assert.rejects(client.query(sql.slice(1))) : client.query(sql))
      }
    } finally {
      client.release()
    }
  }

  /**
   * Closes the next connection that sends `words`, dropping either that request or its response.
   */
  cutAt(words: RegExp, lost: 'request' | 'answer'): void {
    let left = Infinity
    this.relay.cutWhen((bytes) => {
      if (left === Infinity && words.test(bytes.toString())) left = lost === 'request' ? 0 : 1
      return left-- === 0
    }, 'end')
  }

  async money(): Promise<unknown[]> {
    return (await this.bank.query('SELECT money FROM account ORDER BY id')).map(
      (row) => row['money'],
    )
  }

  /** Checks that all transactions end, with these balances and no prepared branch. */
  async expect(...money: readonly number[]): Promise<void> {
    await until(() => this.server.state.transactions.size === 0)
    assert.deepEqual([await this.money(), await this.bank.countPrepared()], [money, 0])
  }
}

export type FixtureTest = (name: string, play: (fixture: Fixture) => Promise<void>) => void

/** Tests on one server; each begins with two accounts of 100. */
export function testsOn(start: () => Promise<Bank>): FixtureTest {
  let bank: Bank
  before(async () => void (bank = await start()))
  after(() => bank.stop())
  return (name, play) =>
    void test(name, async () => {
      await bank.query(
        'DELETE FROM settee_barrier; DELETE FROM account; INSERT INTO account VALUES (1, 100), (2, 100)',
      )
      const fixture = new Fixture(bank)
      try {
        await fixture.start()
        await play(fixture)
      } finally {
        await fixture.stop()
        // The leftovers of a failed test would block the next test.
        for (const branch of fixture.branches)
          await bank.endByHand('ROLLBACK', branch).catch(() => {})
      }
    })
}
