/**
 * Gives one read across shards a common snapshot. The connections take their snapshots during a
 * commit pause, each in the cheapest way that its state allows:
 *
 *     outside a transaction                   begins a REPEATABLE READ transaction for the statement
 *     PostgreSQL, in READ COMMITTED           declares a cursor
 *     MySQL, in READ COMMITTED, no locks      leaves the transaction, and continues as above
 *     any other                               runs the statement up to its first rows
 */
import { currentContext } from '@settee/kit/internal'
import type { Sql } from '../core/compose.ts'
import type { TableName } from '../core/ranges.ts'
import { rolledBack } from '../errors.ts'
import { asksPerShard, type Resume } from './commit-pauses.ts'
import { openOn, runQuery, settleAll, type HeldLink } from './links.ts'
import type { Reader } from './ports.ts'
import { settleReaders, type AnyReader, type OpenTogether } from './read-shards.ts'
import type { Access } from './route-cache.ts'
import type { SessionContext } from './session-context.ts'
import { isTableTooNew, SnapshotTransactions } from './snapshot-transactions.ts'

export interface ShardRead {
  readonly shards: readonly number[]
  readonly text: string
  readonly tables: readonly TableName[]
  readonly accessOn: (shard: number) => Access
  /** Whether a further statement reads tables, after those that `run` opens together. */
  readonly readsLater: boolean
  /** @param heldLinks in the order of `shards`. */
  run(heldLinks: readonly HeldLink[], open: OpenTogether): Promise<Reader<unknown> | undefined>
}

type Result = Awaited<ReturnType<ShardRead['run']>>

/** How long each attempt may delay commits, in ms. */
const holdMsByAttempt = [1000, 5000, 5000]
const cursorName = 'settee_snapshot'

/** Returns the result of `read.run`. */
export async function readInSnapshot(session: SessionContext, read: ShardRead): Promise<Result> {
  const { shards, text } = read
  const access = read.accessOn(shards[0]!)
  const isWrite = shards.some((shard) => read.accessOn(shard).isWrite)
  if (shards.length === 1) return read.run(await acquireAll(session, read), openPlainly)
  const transaction = session.ensureTransaction()
  if (transaction === undefined) {
    if (isWrite || access.reads === 'locked rows') return readInOwnTransaction(session, read)
    if (!session.engine.isPerShard && !asksPerShard(text)) return readInPause(session, read, false)
    return read.run(await acquireAll(session, read), openPlainly)
  }
  await transaction.snapshot.admit(shards, access, text)
  const isMysql = session.engine.dialect.name === 'mysql'
  const canDeclare = !isMysql && !read.readsLater && !transaction.isBranch
  // MySQL's locking reads see the latest rows. And no read may wait for row locks during a pause,
  // because the paused transactions hold them.
  const needsSnapshot =
    transaction.snapshot.isPerStatement &&
    !transaction.snapshot.isPerShard(text) &&
    (canDeclare || access.reads !== 'locked rows')
  if (!needsSnapshot) return read.run(await acquireAll(session, read), openPlainly)
  if (!canDeclare) return readInPause(session, read, isWrite)
  return read.run(await acquireAll(session, read), (requests) => openAsCursors(session, requests))
}

async function acquireAll(session: SessionContext, read: ShardRead): Promise<HeldLink[]> {
  const heldLinks: HeldLink[] = []
  for (const shard of read.shards)
    heldLinks.push(await session.acquire(shard, read.accessOn(shard)))
  return heldLinks
}

const openPlainly: OpenTogether = (requests) =>
  settleReaders(requests.map(({ heldLink, sql, shape }) => openOn(heldLink, sql, shape)))

/** Keeps the locks and writes of all shards until the statement has ended. */
async function readInOwnTransaction(session: SessionContext, read: ShardRead): Promise<Result> {
  session.begin({})
  const reader = await readInSnapshot(session, read).catch(async (error: unknown) => {
    await session.end(false)
    throw error
  })
  if (reader === undefined) return session.end(false).then(() => undefined)
  return withEnding(reader, (hasFailed) => session.end(!hasFailed))
}

/** @param isWrite whether the statement has effects, so that it must not run twice. */
async function readInPause(
  session: SessionContext,
  read: ShardRead,
  isWrite: boolean,
): Promise<Result> {
  const { pauses, dialect } = session.engine
  const heldLinks: HeldLink[] = []
  for (const shard of read.shards)
    heldLinks.push(await session.acquireForSnapshot(shard, read.accessOn(shard)))
  const freeLinks = heldLinks.filter((heldLink) => mayBegin(session, heldLink))
  const isAllFree = freeLinks.length === heldLinks.length
  const snapshots = new SnapshotTransactions(session, freeLinks, read.tables)
  const open = isAllFree && dialect.name === 'postgres' ? openPlainly : openUpToFirstRows
  for (const holdMs of isWrite ? holdMsByAttempt.slice(-1) : holdMsByAttempt) {
    let resume: Resume | undefined
    let reader: Result
    try {
      await snapshots.prepare()
      resume = await failOnError(session, pauses.pause(read.shards, isAllFree ? {} : { holdMs }))
      await snapshots.take()
      // The statement already runs while the coordinator confirms the pause.
      if (isAllFree) void resume()
      reader = await read.run(heldLinks, open)
    } catch (error) {
      void resume?.()
      await snapshots.end()
      if (!isWrite && snapshots.mustRepeatAfter(error)) continue
      throw error
    }
    const hasLasted = await resume()
    if (reader !== undefined && hasLasted) return withEnding(reader, () => snapshots.end())
    await reader?.close()
    await snapshots.end()
    if (reader === undefined) return undefined
  }
  return failOnError(session, Promise.reject(pauseEndedError()))
}

function mayBegin({ engine, frontend }: SessionContext, heldLink: HeldLink): boolean {
  if (heldLink.localTransaction !== undefined) return false
  // A wrapped pool would turn the transaction into a branch.
  if (currentContext().xid !== undefined && frontend.isIntercepted?.(heldLink.server)) return false
  // MySQL's START TRANSACTION would end table locks, and the transaction of a procedure.
  return engine.dialect.name === 'postgres' || !heldLink.isIrreplaceable
}

/** A server has taken the snapshot of a statement when it sends rows, or their end. */
const openUpToFirstRows: OpenTogether = (requests) =>
  settleReaders(
    requests.map(async ({ heldLink, sql, shape }) => {
      const reader = await openOn(heldLink, sql, shape)
      const firstRows = [reader.read()]
      await firstRows[0]!.catch(async (error: unknown) => {
        // Any other error belongs to rows that the statement may not need.
        if (!isTableTooNew(error)) return
        await reader.close()
        throw error
      })
      return overriding(reader, { read: () => firstRows.pop() ?? reader.read() })
    }),
  )

async function openAsCursors(
  session: SessionContext,
  requests: Parameters<OpenTogether>[0],
): Promise<AnyReader[]> {
  // This fails in a transaction that has failed, whose rollback closes the cursor.
  const closeOn = async (heldLink: HeldLink): Promise<void> => {
    await runQuery(heldLink, `CLOSE ${cursorName}`).catch(() => {})
  }
  const declare = ({ text, values }: Sql, heldLink: HeldLink): Promise<unknown> =>
    runQuery(heldLink, `DECLARE ${cursorName} NO SCROLL CURSOR FOR ${text}`, values)
  const shards = requests.map(({ heldLink }) => heldLink.shard)
  for (const _ of holdMsByAttempt) {
    const resume = await session.engine.pauses.pause(shards)
    await settleAll(requests.map(({ heldLink, sql }) => declare(sql, heldLink))).finally(
      () => void resume(),
    )
    if (!(await resume())) {
      await Promise.all(requests.map(({ heldLink }) => closeOn(heldLink)))
      continue
    }
    const fetch = { text: `FETCH ALL FROM ${cursorName}`, values: [] }
    return settleReaders(
      requests.map(async ({ heldLink, shape }) => {
        const reader = await openOn(heldLink, fetch, shape)
        let closing: Promise<void> | undefined
        const close = (): Promise<void> =>
          (closing ??= reader.close().then(() => closeOn(heldLink)))
        return overriding(reader, { close })
      }),
    )
  }
  throw pauseEndedError()
}

function pauseEndedError(): Error {
  const limitMs = holdMsByAttempt.at(-1)!
  return rolledBack(
    `its read got no common snapshot: the coordinator or a table has changed, or a shard has not begun to respond within ${limitMs} ms`,
  )
}

/** MySQL would let the transaction continue after an error that says that it is rolled back. */
function failOnError<Value>({ transaction }: SessionContext, work: Promise<Value>): Promise<Value> {
  return work.catch((error: unknown) => {
    if (transaction !== undefined) transaction.isFailed = true
    throw error
  })
}

function overriding(
  reader: AnyReader,
  methods: Partial<Pick<AnyReader, 'read' | 'close'>>,
): AnyReader {
  const { head, hiddenColumns, signature, scales } = reader
  return {
    head,
    hiddenColumns,
    signature,
    ...(scales && { scales }),
    ...(reader.assemble && { assemble: reader.assemble.bind(reader) }),
    get summary() {
      return reader.summary
    },
    read: () => reader.read(),
    close: () => reader.close(),
    ...methods,
  }
}

/** Calls `end` once, when the rows have ended or the reader is closed. */
function withEnding(
  reader: Reader<unknown>,
  end: (hasFailed: boolean) => Promise<void>,
): Reader<unknown> {
  let ending: Promise<void> | undefined
  let hasFailed = false
  const finish = (): Promise<void> => (ending ??= reader.close().then(() => end(hasFailed)))
  return {
    head: reader.head,
    get summary() {
      return reader.summary
    },
    async read() {
      hasFailed = true
      const rows = await reader.read()
      hasFailed = false
      if (rows.length === 0) await finish()
      return rows
    },
    close: () => finish().catch(() => {}),
  }
}
