/**
 * Frees disk space, oldest segment first. Messages that are still needed are first copied to the
 * end of the log. A message delayed for a year, or a stalled group, therefore holds only its own
 * bytes.
 *
 *     copy what is needed ─► record the drop ─► flush ─► snapshot, if a restart would read it ─► remove
 */
import type { RecordPlace } from '@settee/journal/internal'
import { isSetteeError, messageOf } from '@settee/kit/internal'
import { neededOffsets } from '../core/backlog.ts'
import { bytesOf, copyToView, entryBytes, writePlace } from '../core/entry.ts'
import type { Topic } from '../core/topic.ts'
import { entryAt, type Page } from '../core/topic-index.ts'
import { isLost, type Store } from './store.ts'

/**
 * The limits on how much is copied between two flushes. At least one message is always copied,
 * whatever its size.
 */
const maxCopyBytes = 2 * 2 ** 20
const maxCopyCount = 1024

/** A record that is still needed is damaged or missing, so a retry cannot help. */
export class UnmovableError extends Error {
  readonly place: RecordPlace

  constructor(message: string, place: RecordPlace, cause: unknown) {
    super(message, { cause })
    this.place = place
  }
}

/**
 * Drops the first segment, which must not be the last. Rejects if a needed record cannot be copied.
 */
export async function dropFirstSegment(store: Store): Promise<void> {
  const { state } = store
  const segment = state.firstSegment
  await store.durable()
  // Handle delayed and half messages first. If one of these messages is published in the meantime,
  // it is then still found in its topic's pages.
  await copyUnpublished(store, segment)
  for (let revivalCount = -1; revivalCount !== state.revivalCount;) {
    revivalCount = state.revivalCount
    for (const topic of state.topics.values()) {
      for (const page of topic.pages.values()) {
        if (page.oldestSegment <= segment) await copyPage(store, topic, page)
      }
    }
  }
  store.append('segmentDropped', {})
}

/** Removes the files of dropped segments, including those left by a crash. */
export async function removeDropped(store: Store): Promise<void> {
  const { firstSegment } = store.state
  await store.durable()
  // Try twice, because the first call may only wait for a snapshot that was already in progress and
  // is too old.
  for (let i = 0; i < 2 && store.journal.firstReplayedSegment < firstSegment; i++) {
    await store.saveSnapshot()
  }
  await store.journal.removeBefore(firstSegment)
}

async function copyUnpublished(store: Store, segment: number): Promise<void> {
  const { delayed, halves, topicsById } = store.state
  await copyEach(store, delayed.rowsIn(segment), {
    placeOf: (row) => delayed.entryAt(row),
    describe: (row) =>
      `a message of topic "${topicsById.get(delayed.topicIdAt(row))!.name}" that is delayed until ` +
      new Date(delayed.entryAt(row)!.at).toISOString(),
    onCopy: (row, place) => store.append('delayedMoved', { row, place }),
  })
  await copyEach(store, [...halves.keys()], {
    placeOf: (name) => halves.get(name)?.entry,
    describe: (name) => `the half message ${halves.get(name)!.id}`,
    onCopy: (name, place) => store.append('halfMoved', { name, place }),
  })
}

async function copyPage(store: Store, topic: Topic, page: Page): Promise<void> {
  if (neededOffsets(topic, page).length === 0) return
  const { offsets, places } = await store
    .withPage(page, () => {
      const needed = neededOffsets(topic, page)
      return { offsets: needed, places: needed.map((offset) => entryAt(page, offset)) }
    })
    .catch((error: unknown) => {
      throw unreadableError(
        `the index of topic "${topic.name}" from offset ${page.offset}`,
        page.place!,
        error,
      )
    })
  const copies = new Map<number, RecordPlace>()
  await copyEach(store, [...offsets.keys()], {
    placeOf: (i) => places[i],
    describe: (i) =>
      `message ${offsets[i]} of topic "${topic.name}", which a group has not finished,`,
    onCopy: (i, place) => copies.set(offsets[i]!, place),
  })
  if (copies.size === 0) return
  await store.withPage(page, () => {
    if (!store.state.topicsById.has(topic.id)) return
    const view = copyToView(bytesOf(page.entries!, (topic.endOf(page) - page.offset) * entryBytes))
    for (const [offset, place] of copies)
      writePlace(view, (offset - page.offset) * entryBytes, place)
    store.append('page', { topicId: topic.id, offset: page.offset, entries: bytesOf(view) })
  })
}

function unreadableError(description: string, place: RecordPlace, cause: unknown): unknown {
  const message = `${description} cannot be read: ${messageOf(cause)}`
  if (isLost(cause)) return new UnmovableError(message, place, cause)
  return isSetteeError(cause) ? cause : new Error(message, { cause })
}

interface CopyCallbacks<Key> {
  /** Called again after the read, because the state may have changed meanwhile. */
  readonly placeOf: (key: Key) => RecordPlace | undefined
  /** Describes a damaged message for the operator who must discard it or restore its file. */
  readonly describe: (key: Key) => string
  readonly onCopy: (key: Key, place: RecordPlace) => void
}

/** Copies those of the given messages that are in the first segment. */
async function copyEach<Key>(
  store: Store,
  keys: readonly Key[],
  { placeOf, describe, onCopy }: CopyCallbacks<Key>,
): Promise<void> {
  const isInFirstSegment = (key: Key): boolean => placeOf(key)?.segment === store.state.firstSegment
  for (let next = 0; next < keys.length;) {
    const batch: Key[] = []
    for (
      let batchBytes = 0;
      next < keys.length && batchBytes < maxCopyBytes && batch.length < maxCopyCount;
    ) {
      const key = keys[next++]!
      if (!isInFirstSegment(key)) continue
      batch.push(key)
      batchBytes += placeOf(key)!.sizeBytes
    }
    if (batch.length === 0) return
    const contents = await store.read(batch.map((key) => placeOf(key)!))
    for (const [i, content] of contents.entries()) {
      if (!isInFirstSegment(batch[i]!)) continue
      if (content instanceof Error)
        throw unreadableError(describe(batch[i]!), placeOf(batch[i]!)!, content)
      onCopy(batch[i]!, store.append('copy', content))
    }
  }
}
