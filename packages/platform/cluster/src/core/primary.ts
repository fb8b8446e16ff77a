/**
 * Decides which of several servers that accept writes is current. The proof is in the journals: the
 * current server has everything that any of the others has confirmed.
 *
 * The newest batch and the newest renewal of a lease prove nothing, because a primary may have
 * committed them without its synchronous standby. Their predecessors were confirmed, because a
 * leader sends one write at a time.
 */
import type { LeaseView } from './engine.ts'

/** Reads the journals of one cluster on one server. Each call rejects unless that is a primary. */
export interface JournalReader {
  /** Returns the secret of each journal, by its name. */
  listJournals(): Promise<ReadonlyMap<string, string>>
  readLease(journal: string, number: number): Promise<LeaseView>
}

/** How far a journal had come when a node last used it. */
export type Progress = Pick<LeaseView, 'epoch' | 'last'>

/** What one server has confirmed of one journal. */
interface Confirmed extends Pick<LeaseView, 'history' | 'beat' | 'sum'> {
  readonly journal: string
  readonly secret: string
  readonly number: number
}

/**
 * Returns the servers that lack nothing that another one has confirmed. There are several if their
 * journals are equal, and none if each has writes of its own.
 */
export async function findCompleteServers<Server extends { readonly reader: JournalReader }>(
  servers: readonly Server[],
): Promise<Server[]> {
  // All are read before any is compared. Otherwise a writable replica that is read after its
  // source would appear to be ahead of it.
  const confirmed: Confirmed[][] = []
  for (const { reader } of servers) confirmed.push(await readConfirmed(reader))
  const complete: Server[] = []
  for (const [index, server] of servers.entries())
    if (await hasAll(server.reader, confirmed.toSpliced(index, 1).flat())) complete.push(server)
  return complete
}

/** Whether the server has come at least as far in each of these journals. */
export async function hasReached(
  reader: JournalReader,
  progress: ReadonlyMap<string, Progress>,
): Promise<boolean> {
  const journals = await reader.listJournals()
  for (const [journal, { epoch, last }] of progress) {
    const lease = journals.has(journal) ? await reader.readLease(journal, 0) : undefined
    if (lease === undefined || lease.epoch < epoch || lease.last < last) return false
  }
  return true
}

async function readConfirmed(reader: JournalReader): Promise<Confirmed[]> {
  const confirmed: Confirmed[] = []
  for (const [journal, secret] of await reader.listJournals()) {
    const { acknowledged, last, history, beat } = await reader.readLease(journal, 0)
    const number = Math.max(acknowledged, last - 1)
    // Even the creation of such a journal may be unconfirmed.
    if (number === 0 && beat < 2) continue
    const { sum } = await reader.readLease(journal, number)
    confirmed.push({ journal, secret, history, beat: beat - 1, number, sum })
  }
  return confirmed
}

async function hasAll(reader: JournalReader, others: readonly Confirmed[]): Promise<boolean> {
  const secrets = await reader.listJournals()
  for (const other of others) {
    if (secrets.get(other.journal) !== other.secret) return false
    if (lacks(await reader.readLease(other.journal, other.number), other)) return false
  }
  return true
}

function lacks(own: LeaseView, other: Confirmed): boolean {
  // An operator has chosen the server on which a loss of commits was accepted.
  if (own.history !== other.history) return own.history < other.history
  // A batch that a checkpoint has replaced can no longer be compared.
  return own.beat < other.beat || (other.number >= own.first && own.sum !== other.sum)
}
