import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import {
  createManualClock,
  currentContext,
  isSetteeError,
  runWithContext,
  Span,
  SetteeError,
  systemClock,
  trackWork,
  withBusinessKey,
} from '@settee/kit'
import { ExceptionCode, GlobalStatus, MessageType } from '../protocol/index.ts'
import {
  failed,
  success,
  TestCoordinator,
  type React,
} from '../../test/support/client/coordinator.ts'
import { rollbackOf, type RollbackOutcome } from './rollback-outcome.ts'
import { releaseLine } from '../protocol/client-release.ts'
import { createTx, type Tx, type TxOptions } from './tx.ts'

const cleanUps: (() => unknown)[] = []
after(async () => {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp()
})

interface Fixture {
  readonly coordinator: TestCoordinator
  readonly tx: Tx
  /** The types of what arrived, without registrations. */
  readonly sent: () => number[]
}

async function setUp(react?: React, options: Partial<TxOptions> = {}): Promise<Fixture> {
  const coordinator = await TestCoordinator.start(react === undefined ? {} : { react })
  const tx = createTx({ applicationId: 'order', address: coordinator.address, ...options })
  cleanUps.push(
    () => coordinator.stop(),
    () => tx.close(),
  )
  return {
    coordinator,
    tx,
    sent: () => coordinator.requests.map(({ type }) => type).filter((type) => type < 100),
  }
}

const { GlobalBegin, GlobalCommit, GlobalRollback } = MessageType

/** Answers the only commit with `globalStatus`. */
const commitAs =
  (globalStatus: GlobalStatus): React =>
  ({ type }) =>
    type === GlobalCommit
      ? { type: MessageType.GlobalCommitResult, ...success, globalStatus }
      : undefined

describe('run', () => {
  test('begins, runs in the transaction, commits and gives the result', async () => {
    const { coordinator, tx, sent } = await setUp()
    const xid = `${coordinator.address}:1`
    const seen = await tx.run({ name: 'purchase', timeoutMs: 3000 }, async () => {
      await new Promise(setImmediate)
      return { ...currentContext(), asked: tx.currentXid() }
    })
    const { deadlineMs, ...rest } = seen
    assert.deepEqual(structuredClone(rest), { xid, asked: xid })
    assert.ok(Math.abs(deadlineMs! - systemClock.monotonic() - 3000) < 500)
    assert.deepEqual(sent(), [GlobalBegin, GlobalCommit])
    assert.deepEqual(coordinator.ofType(MessageType.RegisterTM), [
      {
        type: MessageType.RegisterTM,
        version: '2.6.0',
        applicationId: 'order',
        transactionServiceGroup: 'default_tx_group',
        extraData: `${releaseLine}settee-carry=1\nsettee-offers=1\nsettee-manual=1\n`,
      },
    ])
    assert.equal(coordinator.ofType(GlobalBegin)[0]!.timeoutMs, 3000)
    assert.equal(tx.currentXid(), undefined)
  })

  test('rolls back when the work throws, and throws the same error', async () => {
    const { coordinator, tx, sent } = await setUp()
    const poor = new Error('not enough money')
    const run = tx.run({ name: 'purchase' }, () => {
      throw poor
    })
    await assert.rejects(run, (error) => error === poor)
    assert.deepEqual(Object.keys(poor), [])
    assert.deepEqual(sent(), [GlobalBegin, GlobalRollback])
    assert.equal(coordinator.ofType(GlobalRollback)[0]!.extraData, 'not enough money')
  })

  test('rolls back when the thrown value cannot be inspected', async () => {
    const { coordinator, tx } = await setUp()
    const { proxy, revoke } = Proxy.revocable({}, {})
    revoke()
    const run = tx.run({ name: 'purchase' }, () => {
      throw proxy
    })
    await run.then(
      () => assert.fail('it was committed'),
      (error: unknown) => assert.ok(error === proxy),
    )
    assert.match(coordinator.ofType(GlobalRollback)[0]!.extraData, /cannot be read/)
  })

  test('rolls back when something that the work has begun still runs, and names it', async () => {
    const { coordinator, tx, sent } = await setUp()
    const never = new Promise<void>(() => {})
    const late = Promise.withResolvers<void>()
    const work = (running: Promise<void>) => async (): Promise<string> => {
      await trackWork('hotel.Payment.charge', Promise.resolve())
      void withBusinessKey('room-7', () => trackWork('hotel.Payment.charge', running))
      return 'booked'
    }
    await assert.rejects(tx.run({ name: 'booking' }, work(late.promise)), {
      code: 'SETTEE_TX_NOT_AWAITED',
      message: /"booking" was rolled back: hotel.Payment.charge had not ended .*; await it there/,
    })
    assert.match(coordinator.ofType(GlobalRollback)[0]!.extraData, /hotel.Payment.charge had not/)
    // The promise needs no handler, because the reported error already covers its failure.
    late.reject(new Error('refused'))
    assert.equal(await tx.run({ name: 'booking' }, work(Promise.resolve())), 'booked')
    // Work outside any transaction may continue.
    const outside = { name: 'log', propagation: 'NOT_SUPPORTED' } as const
    await tx.run({ name: 'booking' }, () =>
      tx.run(outside, () => {
        void trackWork('log', never)
      }),
    )
    const ends = [GlobalRollback, GlobalCommit, GlobalCommit]
    assert.deepEqual(
      sent(),
      ends.flatMap((end) => [GlobalBegin, end]),
    )
  })

  test('runs a query that the work returns inside of the transaction', async () => {
    const { coordinator, tx } = await setUp()
    // As Drizzle and Knex have it: the query runs when it is awaited.
    // oxlint-disable-next-line unicorn/no-thenable
    const query = { then: (resolve: (xid: unknown) => void) => resolve(tx.currentXid()) }
    const work = (): PromiseLike<unknown> => query as PromiseLike<unknown>
    for (const propagation of ['REQUIRED', 'REQUIRES_NEW'] as const) {
      const xid = await tx.run({ name: 'purchase', propagation }, work)
      assert.match(String(xid), new RegExp(`^${coordinator.address}:`))
    }
  })

  test('sends the reason of a rollback without the statement and its values', async () => {
    const { coordinator, tx } = await setUp()
    const sql = 'insert into card values ($1)'
    const wrap = (cause: unknown): Error =>
      Object.assign(new Error(`Failed query: ${sql}\nparams: 4111`, { cause }), { query: sql })
    const conflict = new SetteeError('SETTEE_TX_LOCK_CONFLICT', true, 'held by order')
    const reasons: readonly (readonly [error: unknown, reason: string])[] = [
      [wrap(new Error('duplicate key')), 'duplicate key'],
      [wrap(conflict), 'held by order'],
      [wrap(undefined), 'a query has failed'],
      [new Error('no room left', { cause: wrap(undefined) }), 'no room left'],
    ]
    for (const [error] of reasons) {
      await assert.rejects(
        tx.run({ name: 'purchase' }, () => {
          throw error
        }),
      )
    }
    assert.deepEqual(
      coordinator.ofType(GlobalRollback).map(({ extraData }) => extraData),
      reasons.map(([, reason]) => reason),
    )
  })

  test('a rollback that fails is attached to the error of the work', async () => {
    const { tx } = await setUp(({ type }) =>
      type === GlobalRollback
        ? {
            type: MessageType.GlobalRollbackResult,
            ...success,
            globalStatus: GlobalStatus.RollbackFailed,
          }
        : undefined,
    )
    const cause = new Error('why')
    const poor = new Error('not enough money', { cause })
    const run = (error: unknown): Promise<never> =>
      tx.run({ name: 'purchase' }, async () => {
        throw error
      })
    await assert.rejects(run(poor), (error) => error === poor)
    assert.ok('rollbackFailure' in poor)
    assert.ok(isSetteeError(poor.rollbackFailure, 'SETTEE_TX_ROLLBACK_FAILED'))
    assert.equal(poor.cause, cause)
    for (const thrown of ['a text', Object.freeze(new Error('frozen')), null]) {
      await assert.rejects(run(thrown), (error) => error === thrown)
    }
  })

  test('reports a commit that became a rollback, and an unknown outcome', async () => {
    const timedOut = await setUp(commitAs(GlobalStatus.TimeoutRollbacking))
    await assert.rejects(
      timedOut.tx.run({ name: 'slow' }, async () => {}),
      { code: 'SETTEE_TX_ROLLED_BACK', retryable: true },
    )
    const gone = await setUp(commitAs(GlobalStatus.Finished))
    await assert.rejects(
      gone.tx.run({ name: 'forgotten' }, async () => {}),
      { code: 'SETTEE_TX_OUTCOME_UNKNOWN' },
    )
    assert.deepEqual(gone.sent(), [GlobalBegin, GlobalCommit, MessageType.GlobalStatus])
  })

  test('does not begin, nor run, when the coordinator refuses', async () => {
    const { tx } = await setUp(({ type }) =>
      type === GlobalBegin
        ? {
            type: MessageType.GlobalBeginResult,
            ...failed(ExceptionCode.BeginFailed, 'full'),
            xid: '',
            extraData: '',
          }
        : undefined,
    )
    await assert.rejects(
      tx.run({ name: 'purchase' }, () => assert.fail('it ran')),
      { code: 'SETTEE_TX_BEGIN_FAILED' },
    )
  })

  test('rolls back what took longer than its timeout, without asking for a commit', async () => {
    const clock = createManualClock()
    const { coordinator, tx, sent } = await setUp(undefined, { clock })
    await assert.rejects(
      tx.run({ name: 'slow', timeoutMs: 1000 }, async () => clock.advance(1001)),
      {
        code: 'SETTEE_TX_ROLLED_BACK',
        message:
          /^client detected transaction timeout before commit, so change to rollback, xid = /,
      },
    )
    assert.deepEqual(sent(), [GlobalBegin, GlobalRollback])
    assert.match(coordinator.ofType(GlobalRollback)[0]!.extraData, /timeoutMs of 1000$/)
  })

  test('the deadline of the request stays when it is the earlier one', async () => {
    const { tx } = await setUp()
    const deadlineMs = systemClock.monotonic() + 5000
    const outer = { deadlineMs, baggage: { tenant: 'a' } }
    const inner = await runWithContext(outer, () => tx.run({ name: 'p' }, () => currentContext()))
    assert.deepEqual(structuredClone({ ...inner, xid: undefined }), { ...outer, xid: undefined })
  })

  test('concurrent transactions do not see each other', async () => {
    const { tx, sent } = await setUp()
    const xids = await Promise.all(
      Array.from({ length: 200 }, async (_, i) =>
        tx.run({ name: `purchase ${i}` }, async () => {
          const before = tx.currentXid()
          await new Promise(setImmediate)
          assert.equal(tx.currentXid(), before)
          return before
        }),
      ),
    )
    assert.equal(new Set(xids).size, 200)
    assert.equal(sent().filter((type) => type === GlobalCommit).length, 200)
  })

  test('goes through a restart of the coordinator in the middle', async () => {
    const first = await setUp()
    const { port } = first.coordinator
    let second: TestCoordinator | undefined
    await first.tx.run({ name: 'purchase' }, async () => {
      await first.coordinator.stop()
      second = await TestCoordinator.start({ port })
      cleanUps.push(() => second!.stop())
    })
    assert.equal(second!.ofType(GlobalCommit).length, 1)
  })

  test('refuses invalid options', async () => {
    const { tx, sent } = await setUp()
    for (const options of [
      { name: '' },
      { name: 'x'.repeat(129) },
      { name: 'p', timeoutMs: 0 },
      { name: 'p', timeoutMs: 2 ** 31 },
      { name: 'p', timeoutMs: 1.5 },
      { name: 'p', timeoutMS: 500 },
    ]) {
      await assert.rejects(
        tx.run(options, () => assert.fail('it ran')),
        { code: 'SETTEE_TX_BAD_OPTION' },
      )
    }
    assert.deepEqual(sent(), [])
    for (const address of ['127.0.0.1', 'localhost:x', ':8091', '::1:8091', 'a:65536']) {
      assert.throws(() => createTx({ applicationId: 'a', address }), {
        code: 'SETTEE_TX_BAD_OPTION',
      })
    }
    assert.throws(() => createTx({ applicationId: '' }), { code: 'SETTEE_TX_BAD_OPTION' })
    assert.throws(() => createTx({ applicationID: 'order' } as never), {
      code: 'SETTEE_TX_BAD_OPTION',
      message: 'createTx() has no option "applicationID"; did you mean applicationId?',
    })
  })
})

describe('propagation', () => {
  test('an inner run joins: one begin, one commit, and its error ends the whole', async () => {
    const { tx, sent } = await setUp()
    await tx.run({ name: 'outer' }, async () => {
      const outer = tx.currentXid()
      assert.equal(await tx.run({ name: 'inner' }, () => tx.currentXid()), outer)
    })
    assert.deepEqual(sent(), [GlobalBegin, GlobalCommit])
    const bad = new Error('inner')
    await assert.rejects(
      tx.run({ name: 'outer' }, () =>
        tx.run({ name: 'inner' }, () => {
          throw bad
        }),
      ),
      (error) => error === bad,
    )
    assert.deepEqual(sent().slice(2), [GlobalBegin, GlobalRollback])
  })

  test('a transaction that came with a request is joined and left to its owner', async () => {
    const { tx, sent } = await setUp()
    const inner = await runWithContext({ xid: 'from afar' }, () =>
      tx.run({ name: 'p' }, () => currentContext()),
    )
    assert.deepEqual(inner, { xid: 'from afar' })
    assert.deepEqual(sent(), [])
  })

  test('REQUIRES_NEW ends on its own, and the outer transaction continues', async () => {
    const { coordinator, tx } = await setUp()
    const bad = new Error('inner')
    await tx.run({ name: 'outer', timeoutMs: 1000 }, async () => {
      const outer = currentContext()
      await assert.rejects(
        tx.run({ name: 'inner', propagation: 'REQUIRES_NEW' }, () => {
          assert.notEqual(tx.currentXid(), outer.xid)
          // The inner transaction cannot outlive the outer transaction that waits for it.
          assert.equal(currentContext().deadlineMs, outer.deadlineMs)
          throw bad
        }),
        (error) => error === bad,
      )
      assert.equal(tx.currentXid(), outer.xid)
    })
    assert.deepEqual(
      coordinator.ofType(GlobalRollback).map(({ xid }) => xid),
      [`${coordinator.address}:2`],
    )
    assert.deepEqual(
      coordinator.ofType(GlobalCommit).map(({ xid }) => xid),
      [`${coordinator.address}:1`],
    )
  })

  test('NOT_SUPPORTED leaves the transaction, but not the rest of the request', async () => {
    const { tx } = await setUp()
    await runWithContext({ span: new Span('t', '0') }, () =>
      tx.run({ name: 'outer' }, async () => {
        const { xid: _xid, ...rest } = currentContext()
        const inner = await tx.run({ name: 'log', propagation: 'NOT_SUPPORTED' }, currentContext)
        assert.deepEqual(inner, rest)
        assert.equal(inner.span?.traceId, 't')
      }),
    )
  })

  test('NEVER and MANDATORY refuse before anything runs', async () => {
    const { tx } = await setUp()
    const ran = (): never => assert.fail('it ran')
    await assert.rejects(tx.run({ name: 'a', propagation: 'MANDATORY' }, ran), {
      code: 'SETTEE_TX_PROPAGATION',
    })
    await runWithContext({ xid: 'x' }, () =>
      assert.rejects(tx.run({ name: 'b', propagation: 'NEVER' }, ran), {
        code: 'SETTEE_TX_PROPAGATION',
      }),
    )
  })
})

describe('closing', () => {
  test('waits for running transactions, refuses new ones, and can be repeated', async () => {
    const { coordinator, tx, sent } = await setUp()
    const latch = Promise.withResolvers<void>()
    const run = tx.run({ name: 'last' }, () => latch.promise)
    await coordinator.until(() => coordinator.ofType(GlobalBegin).length === 1)
    const closed = Promise.all([tx.close(), tx.close()])
    await assert.rejects(
      tx.run({ name: 'late' }, () => assert.fail('it ran')),
      { code: 'SETTEE_TX_CLOSED' },
    )
    await assert.rejects(
      tx.globalLock(() => assert.fail('it ran')),
      { code: 'SETTEE_TX_CLOSED' },
    )
    latch.resolve()
    await run
    await closed
    assert.deepEqual(sent(), [GlobalBegin, GlobalCommit])
    await coordinator.until(() => coordinator.peersOf('TM').length === 0)
    await assert.rejects(tx.getStatus('x'), { code: 'SETTEE_TX_CLOSED' })
  })

  test('a running transaction may begin another until it has ended', async () => {
    const { coordinator, tx, sent } = await setUp()
    const latch = Promise.withResolvers<void>()
    const run = tx.run({ name: 'last' }, async () => {
      await latch.promise
      return tx.run({ name: 'inner', propagation: 'REQUIRES_NEW' }, () => 'done')
    })
    await coordinator.until(() => coordinator.ofType(GlobalBegin).length === 1)
    const closed = tx.close()
    latch.resolve()
    assert.equal(await run, 'done')
    await closed
    assert.deepEqual(sent(), [GlobalBegin, GlobalBegin, GlobalCommit, GlobalCommit])
  })

  test('a client that never connected does not keep the process alive', async () => {
    const clock = createManualClock()
    const tx = createTx({ applicationId: 'order', address: '127.0.0.1:1', clock })
    await tx.close()
    await new Promise(setImmediate)
    assert.equal(clock.pendingCount, 0)
  })
})

describe('rollbackOf', () => {
  test('the caller sees whether the rollback has finished, whatever the work threw', async () => {
    const outcomes = [
      [GlobalStatus.Rollbacked, 'finished'],
      [GlobalStatus.Finished, 'finished'],
      [GlobalStatus.Rollbacking, 'unfinished'],
      [GlobalStatus.RollbackRetrying, 'unfinished'],
      [GlobalStatus.TimeoutRollbackRetrying, 'unfinished'],
      [GlobalStatus.RollbackFailed, 'failed'],
    ] as const
    for (const [globalStatus, status] of outcomes) {
      const { tx } = await setUp(({ type }) =>
        type === GlobalRollback
          ? { type: MessageType.GlobalRollbackResult, ...success, globalStatus }
          : undefined,
      )
      for (const thrown of [new Error('sold out'), Object.freeze(new Error('frozen')), 'a text']) {
        const seen: RollbackOutcome[] = []
        let xid: string | undefined
        const run = tx.run({ name: 'purchase', onRollback: (one) => seen.push(one) }, () => {
          xid = tx.currentXid()
          throw thrown
        })
        await assert.rejects(run, (error) => error === thrown)
        assert.deepEqual(seen, [{ xid, status }])
        const wrapped = new Error('the purchase failed', { cause: thrown })
        assert.equal(rollbackOf(wrapped), typeof thrown === 'string' ? undefined : seen[0])
      }
    }
    const { tx } = await setUp(commitAs(GlobalStatus.TimeoutRollbacking))
    const late = await tx.run({ name: 'slow' }, () => {}).catch((error: unknown) => error)
    assert.equal(rollbackOf(late)?.status, 'unfinished')
  })
})

test('run rolls back when work begins only some ticks after the function has returned', async () => {
  const { tx } = await setUp()
  async function callOrm(): Promise<void> {
    for (let i = 0; i < 50; i++) await Promise.resolve()
    await new Promise((resolve) => process.nextTick(resolve))
    await trackWork('BEGIN', Promise.resolve())
    await new Promise((resolve) => process.nextTick(resolve))
    await trackWork('UPDATE account', new Promise(() => {}))
  }
  const run = tx.run({ name: 'booking' }, () => void callOrm())
  await assert.rejects(run, { code: 'SETTEE_TX_NOT_AWAITED', message: /UPDATE account/ })
})
