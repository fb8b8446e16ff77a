/**
 * Takes a backup: first a consistent cut of the journal, then the queue files. This order
 * guarantees that a message that is moving from the coordinator to the queue is in the journal cut,
 * in the queue files, or in both.
 */
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { AppContext } from '@settee/boot/internal'
import { isRaftUrl, openEngine, readCut, readRaftCut } from '@settee/cluster/internal/backup'
import { readCutDespiteLoss } from '@settee/cluster/internal/backup'
import { createFileJournalGroup, JournalCut } from '@settee/journal/internal'
import { holdLogFiles, readLegacyState, type HeldFile } from '@settee/journal/internal/backup'
import { isSetteeError, processLogger } from '@settee/kit/internal'
import { brokerOf, mq, verifyQueueFile } from '@settee/mq/internal/module'
import { tx } from '@settee/tx/internal/module'
import { serverError } from '../errors.ts'
import { version } from '../version.ts'
import { encodeBackup, pieceBytes, read, type Entry } from './format.ts'
import { refuseHalfRepaired, refuseHalfRestored } from './folder.ts'
import { Gaps, prepareQueue } from './gaps.ts'

interface OfflineOptions {
  /** Whether to go on if the folder or the database is known to lack something. Default false. */
  readonly acceptIncomplete?: boolean
}

/** Reading is retried, because a snapshot can replace the data that is being read. */
const maxAttempts = 4
const emptyBody = new Uint8Array(0)

export async function* takeOnline(ctx: AppContext): AsyncGenerator<Uint8Array> {
  await using resources = new AsyncDisposableStack()
  const [{ dataDir }, at] = [ctx, ctx.clock.now()]
  const cut = await withRetries(() => ctx.cutJournal())
  const holdQueueFiles = () =>
    holdLogFiles(join(dataDir!, 'mq'), brokerOf(ctx).store.journal, resources)
  const hasQueue = dataDir !== null && ctx.modules.some(({ module }) => module === mq)
  const queue = hasQueue ? await withRetries(holdQueueFiles) : undefined
  // Confirm that this node is still the leader. If another node has taken over, this node's queue
  // may be older than the journal cut.
  await new Promise<void>((resolve, reject) => {
    if (ctx.journal.confirm === undefined) resolve()
    else ctx.journal.confirm((error) => (error ? reject(error) : resolve()))
  })
  yield* encodeBackup(entriesOf({ at, gaps: [] }, cut, queue, (name) => verifyQueueFile(ctx, name)))
}

/**
 * Yields the bytes of a backup, without a running control plane.
 *
 * @param dir the `--data` folder of a stopped control plane; if empty, the queue is left out.
 * @param url the `--journal` URL; if empty, the journal in `dir` is used.
 * @throws SETTEE_BACKUP_REFUSED, SETTEE_JOURNAL_LOCKED, or an error that a start would throw.
 */
export async function* takeOffline(
  dir: string,
  url: string,
  options?: OfflineOptions,
): AsyncGenerator<Uint8Array> {
  await using resources = new AsyncDisposableStack()
  if (dir !== '') {
    refuseHalfRestored(dir)
    refuseHalfRepaired(dir)
  }
  const gaps = new Gaps(options?.acceptIncomplete === true)
  const cut = await (url === '' ? cutFolder(dir, resources) : cutCluster(dir, url, gaps, resources))
  const hasQueue = await prepareQueue(dir, url !== '', cut, { gaps, resources })
  const queue = hasQueue ? await holdLogFiles(join(dir, 'mq'), undefined, resources) : undefined
  yield* encodeBackup(entriesOf({ at: Date.now(), gaps: gaps.texts }, cut, queue))
}

async function cutFolder(dir: string, resources: AsyncDisposableStack): Promise<JournalCut> {
  const legacyOptions = { dir: join(dir, 'tx'), stream: 'tx', convert: tx.convertLegacyLog! }
  if (!(await readdir(dir)).includes('journal')) {
    // A folder of release 0157875 is only read, so that the old server can still start on it.
    const state = await readLegacyState(legacyOptions)
    if (state !== undefined) {
      const cut = new JournalCut()
      if (state.index > 0) cut.of(legacyOptions.stream).onSnapshot(state.index, state.bytes)
      return cut
    }
    throw serverError(
      'SETTEE_BACKUP_REFUSED',
      `${dir} has no journal of its own; for a cluster node, add --journal`,
    )
  }
  const group = createFileJournalGroup({
    dir: join(dir, 'journal'),
    legacyJournal: { ...legacyOptions, onMigrated: processLogger.warn },
  })
  await group.start()
  resources.defer(() => group.stop())
  return group.cut()
}

async function cutCluster(
  dir: string,
  url: string,
  gaps: Gaps,
  resources: AsyncDisposableStack,
): Promise<JournalCut> {
  if (isRaftUrl(url)) return readRaftCut(dir, (text) => void gaps.texts.push(String(text)))
  const engine = resources.adopt(await openEngine(url), (one) => one.close())
  if (!(await engine.findSecret())) {
    const message = 'the database of --journal has no journal for this cluster name'
    throw serverError('SETTEE_BACKUP_REFUSED', message)
  }
  return withRetries(() => readCut(engine)).catch(async (error: unknown) => {
    if (!isSetteeError(error, 'SETTEE_CLUSTER_COMMITS_LOST')) throw error
    const { loss } = await engine.readLease(0)
    gaps.add(`the backup lacks the decisions that the database has lost (${loss})`, error)
    return withRetries(() => readCutDespiteLoss(engine))
  })
}

function withRetries<Result>(
  work: () => Promise<Result>,
  remainingAttempts = maxAttempts,
): Promise<Result> {
  return remainingAttempts === 1
    ? work()
    : work().catch(() => withRetries(work, remainingAttempts - 1))
}

async function* entriesOf(
  { at, gaps }: { at: number; gaps: readonly string[] },
  cut: JournalCut,
  queue?: readonly HeldFile[],
  verify?: (name: string) => Promise<void>,
): AsyncGenerator<Entry> {
  const hasQueue = Boolean(queue?.length)
  yield [{ kind: 'about', version, at, hasQueue, ...(gaps.length > 0 && { gaps }) }, emptyBody]
  for (const [name, { index, snapshot, packs }] of cut) {
    for (let start = 0; start <= snapshot.length; start += pieceBytes) {
      yield [{ kind: 'snapshot', name, index }, snapshot.subarray(start, start + pieceBytes)]
    }
    for (const pack of packs) yield [{ kind: 'records', name }, pack]
  }
  cut.clear()
  const zeros = Buffer.alloc(pieceBytes)
  for (const { name, handle, endsAt } of queue ?? []) {
    // Verifying may repair the file. A repair writes in place, so the open file handle sees the
    // repaired bytes.
    await verify?.(name)
    const { size } = await handle.stat()
    for (let start = 0; start < size; start += pieceBytes) {
      const sizeBytes = Math.min(pieceBytes, size - start)
      const body = await read(handle, start, Math.max(Math.min(sizeBytes, endsAt - start), 0))
      yield [{ kind: 'queue', name, sizeBytes }, body.equals(zeros) ? emptyBody : body]
    }
    await handle.close()
  }
}
