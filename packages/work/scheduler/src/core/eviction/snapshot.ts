/** The part that version 3 of the snapshot adds for evicted firings. Pages are stored as they are. */
import { bytes, list, struct, text, uint } from '@settee/kit/internal/fields'
import type { FieldReader, FieldWriter } from '@settee/kit/internal/fields'
import { largeText, variants } from '../../histories/protocol/fields.ts'
import { signalContent } from '../../histories/core/signal-content.ts'
import { Backlog, type Firing, type State } from '../state.ts'
import { addToInbox } from './inbox.ts'
import type { Delivery } from './stubs.ts'
import { keepSignalIds } from './transitions.ts'

const delivery = variants<Delivery>({
  reply: struct({ at: uint, text: largeText }),
  signal: struct({ at: uint, signal: signalContent, sender: text, tag: text }),
})

const stubs = struct({
  inboxes: list(struct({ job: text, id: uint, deliveries: list(delivery) })),
  signalIds: list(struct({ id: uint, hashes: list(uint) })),
  tables: list(struct({ job: text, cancelledUpTo: uint, pages: list(bytes) })),
})

/** Returns the firings in memory, open or ended, whose history begins in rows. */
export function* listFiringsWithRows({ firings, ended }: State): Generator<Firing> {
  for (const group of [firings.values(), ...ended.values()])
    for (const firing of group) if (firing.history?.rows !== undefined) yield firing
}

export function refersToRows(state: State): boolean {
  return state.stubs.size > 0 || listFiringsWithRows(state).some(() => true)
}

export function writeStubs(writer: FieldWriter, { stubs: all }: State): void {
  stubs.write(writer, {
    inboxes: Array.from(all.inboxes, ([id, one]) => ({ ...one, id, job: one.job.name })),
    signalIds: Array.from(all.signalIds, ([id, hashes]) => ({ id, hashes })),
    tables: Array.from(all.tables.values(), ({ job, cancelledUpTo, pages }) => ({
      job: job.name,
      cancelledUpTo,
      pages: pages.map((page) => page.bytes),
    })),
  })
}

/** Call this after the jobs were restored. */
export function readStubs(reader: FieldReader, state: State): void {
  const { inboxes, signalIds, tables } = stubs.read(reader)
  for (const { job: name, cancelledUpTo, pages } of tables) {
    const job = state.jobs.get(name)!
    const table = state.stubs.tableOf(job)
    table.cancelledUpTo = cancelledUpTo
    for (const page of pages) table.restorePage(page)
    state.stubs.size += table.size
    job.backlog ??= new Backlog()
    job.backlog.evictedCount = table.size
  }
  for (const { id, hashes } of signalIds) keepSignalIds(state, id, hashes)
  for (const { job, id, deliveries } of inboxes)
    for (const one of deliveries) addToInbox(state, { job: state.jobs.get(job)!, id }, one)
}
