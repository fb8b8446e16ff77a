/** What the function of a transaction may catch, leave running and repeat, with a real coordinator. */
import assert from 'node:assert/strict'
import { describe, test, type TestContext } from 'node:test'
import { currentContext, currentPart, processLogger, trackSql } from '@settee/kit/internal'
import { createTemporaryFolder } from '@settee/test-support/folder'
import { createFileOwner } from '@settee/test-support/owner'
import { forkNode } from '@settee/test-support/process'
import { until } from '@settee/test-support/until'
import { txError } from '../src/errors.ts'
import { createTx, rollbackOf, runWithXid } from '../src/index.ts'
import { defineBranch } from '../src/resource.ts'

const owner = createFileOwner()
const script = new URL('./coordinator-process.ts', import.meta.url)
const coordinator = forkNode(owner, [script, createTemporaryFolder(owner), '0'])
const address = await coordinator.nextMessage<string>()

let applicationCount = 0

function open(t: TestContext) {
  const logged: unknown[] = []
  const note = (error: unknown): void => void logged.push(error)
  const log = { ...processLogger, warn: note, error: note }
  const tx = createTx({ applicationId: `shop-${++applicationCount}`, address, log })
  t.after(() => tx.close())
  const events: string[] = []
  const write = defineBranch<{ text: string }>(tx, {
    name: 'write',
    confirm: ({ text }) => events.push(`confirm ${text}`),
    cancel: ({ text }) => events.push(`cancel ${text}`),
  })
  return { tx, events, logged, write: (text: string) => write({ text }) }
}

const fail = (): Promise<never> => Promise.reject(new Error('declined'))
const ignore = (): void => {}
const conflict = (): Error => txError('SETTEE_TX_LOCK_CONFLICT', 'the row is held')
const name = 'order'

describe('a caught error', () => {
  test('of a nested transaction that has written rolls everything back', async (t) => {
    const { tx, events, write } = open(t)
    const nested = () => tx.run({ name: 'redeem' }, () => write('half').then(fail))
    await assert.rejects(
      tx.run({ name }, () => nested().catch(ignore)),
      { code: 'SETTEE_TX_ROLLED_BACK', message: /"redeem" failed after it had written: declined/ },
    )
    assert.deepEqual(events, ['cancel half'])
  })

  test('of a nested transaction that has not written is harmless, beside other writes', async (t) => {
    const { tx, events, write } = open(t)
    await tx.run({ name }, async () => {
      const writing = write('whole')
      await tx.run({ name: 'redeem' }, () => writing.then(fail)).catch(ignore)
    })
    await until(() => events.includes('confirm whole'))
  })

  test('of runWithXid stops a commit by a process that knows nothing of it', async (t) => {
    const [caller, service] = [open(t), open(t)]
    const xid = await caller.tx.begin({ name })
    await runWithXid(xid, fail).catch(ignore)
    await runWithXid(xid, () => service.write('half').then(fail)).catch(ignore)
    await assert.rejects(caller.tx.commit(xid), { code: 'SETTEE_TX_ROLLED_BACK' })
    await until(() => service.events.includes('cancel half'))

    const other = await caller.tx.begin({ name })
    await runWithXid(other, fail).catch(ignore)
    await caller.tx.commit(other)
  })
})

test('a write after the timeout names the timeout, and not the coordinator', async (t) => {
  const { tx, write } = open(t)
  const late = async (): Promise<unknown> => {
    await until(() => performance.now() > currentContext().deadlineMs!)
    return write('late')
  }
  await assert.rejects(tx.run({ name, timeoutMs: 50 }, late), { code: 'SETTEE_TX_TIMEOUT' })
})

test('another instance commits the transaction of tx.begin, but not that of tx.run', async (t) => {
  const [first, second] = [0, 1].map(() => createTx({ applicationId: 'instances', address }))
  t.after(() => Promise.all([first!.close(), second!.close()]))
  await second!.commit(await first!.begin({ name }))
  // The later transactions have reserved xids.
  for (let count = 0; count < 20; count++) {
    await first!.run({ name }, () =>
      assert.rejects(second!.commit(first!.currentXid()!), { code: 'SETTEE_TX_PROPAGATION' }),
    )
  }
})

describe('tx.outside and tx.afterCommit', () => {
  test('run without the xid, and the latter only after a commit', async (t) => {
    const { tx, logged } = open(t)
    const seen: unknown[] = []
    const note = (text: string) => () => seen.push([text, tx.currentXid()])
    tx.afterCommit(note('at once'))
    await tx.run({ name }, async () => {
      tx.afterCommit(fail)
      tx.afterCommit(note('committed'))
      const failing = () => (tx.afterCommit(note('of a failed part')), fail())
      await tx.run({ name }, failing).catch(ignore)
      await tx.outside(note('outside'))
    })
    await assert.rejects(tx.run({ name }, () => (tx.afterCommit(note('rolled back')), fail())))
    await tx.close()
    const expected = ['at once', 'outside', 'committed'].map((text) => [text, undefined])
    assert.deepEqual(seen, expected)
    assert.deepEqual(logged, [new Error('declined')])
  })

  test('a called service learns the outcome', async (t) => {
    const [caller, service] = [open(t), open(t)]
    const seen: string[] = []
    for (const end of ['rollback', 'commit'] as const) {
      const xid = await caller.tx.begin({ name })
      await runWithXid(xid, async () => service.tx.afterCommit(() => seen.push(end)))
      await caller.tx[end](xid)
    }
    await service.tx.close()
    assert.deepEqual([seen, service.logged], [['commit'], []])
  })
})

describe('retryOnConflict', () => {
  const options = { name, retryOnConflict: true }
  const conflicts: Record<string, () => unknown> = {
    'in the causes': () => Promise.reject(new Error('wrapped', { cause: conflict() })),
    'that an ORM has replaced': () => trackSql('UPDATE', Promise.reject(conflict())).catch(fail),
    'of a check': () =>
      currentPart()!.scope.checkOf('reads', () => ({ run: () => Promise.reject(conflict()) })),
  }
  for (const [kind, meetConflict] of Object.entries(conflicts)) {
    test(`repeats the transaction after its rollback, for a conflict ${kind}`, async (t) => {
      const { tx, events, write } = open(t)
      let count = 0
      await tx.run({ ...options, onRollback: () => events.push('onRollback') }, async () => {
        events.push(`attempt ${++count}`)
        await write(`${count}`)
        if (count === 1) await tx.run(options, meetConflict)
      })
      await until(() => events.length >= 4)
      assert.deepEqual(events, ['attempt 1', 'cancel 1', 'attempt 2', 'confirm 2'])
    })
  }

  test('repeats nothing after a REQUIRES_NEW transaction has committed a write', async (t) => {
    const { tx, write } = open(t)
    const separately = (work: () => unknown) => tx.run({ name, propagation: 'REQUIRES_NEW' }, work)
    function conflictAfter(work: () => unknown): Promise<unknown> {
      let count = 0
      return tx.run(options, async () => {
        await separately(work).catch(ignore)
        if (++count === 1) throw conflict()
      })
    }
    await conflictAfter(ignore)
    await conflictAfter(() => write('undone').then(fail))
    for (const work of [() => write('paid'), () => separately(() => write('paid')).then(fail)]) {
      await assert.rejects(conflictAfter(work), (error) => {
        assert.equal(error.code, 'SETTEE_TX_LOCK_CONFLICT')
        return rollbackOf(error)?.status === 'finished'
      })
    }
  })

  test('repeats nothing after another error, and gives up after timeoutMs', async (t) => {
    const { tx } = open(t)
    let count = 0
    await assert.rejects(tx.run(options, () => (count++, fail())))
    assert.equal(count, 1)
    await assert.rejects(
      tx.run({ ...options, timeoutMs: 100 }, () => Promise.reject(conflict())),
      (error) => rollbackOf(error) !== undefined,
    )
  })
})

describe('work that has only inherited the context', () => {
  const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
  const slowly = (): Promise<void> => turn().then(turn).then(turn)

  test('causes no rollback unless it writes', async (t) => {
    const { tx, write } = open(t)
    const read = () => trackSql('SELECT', slowly())
    await tx.run({ name }, () => void read().then(read))
    for (const work of [() => write('forgotten'), () => trackSql('UPDATE', fail())]) {
      await assert.rejects(
        tx.run({ name }, () => void read().then(work).catch(ignore)),
        { code: 'SETTEE_TX_NOT_AWAITED', message: /outsideTables/ },
      )
    }
  })

  test('in a nested transaction is awaited, and causes a rollback if it writes', async (t) => {
    const { tx, write } = open(t)
    const forget = (work: () => unknown) =>
      tx.run(
        { name },
        () => void tx.run({ name: 'credit' }, () => slowly().then(work)).catch(ignore),
      )
    await forget(() => trackSql('SELECT', slowly()))
    await forget(fail)
    await assert.rejects(
      forget(() => write('forgotten')),
      { code: 'SETTEE_TX_NOT_AWAITED' },
    )
  })

  test('loses the deadline after the commit, and its write is refused and logged', async (t) => {
    const { tx, write, logged } = open(t)
    const ended = Promise.withResolvers<void>()
    const { late } = await tx.run({ name }, () => ({
      late: ended.promise.then(() => {
        assert.equal(currentContext().deadlineMs, undefined)
        return write('late')
      }),
    }))
    ended.resolve()
    await assert.rejects(late, { code: 'SETTEE_TX_NOT_AWAITED' })
    assert.equal(logged.length, 1)
  })

  test('does not end the process by a refusal, but by any other unhandled error', async (t) => {
    const file = `${createTemporaryFolder(t)}/late.db`
    const child = forkNode(t, [new URL('./late-write-process.ts', import.meta.url), address, file])
    assert.equal(await child.nextMessage(), 'unrelated')
  })
})
