/** Lets a service replace the state of a folder's groups, which starts a new history. */
import path from 'node:path'
import { nodeFiles, readFully } from '@settee/journal/internal'
import type { Configuration, Entry } from '../core/types.ts'
import { raftError } from '../errors.ts'
import { decodeIdentity } from '../storage/identity-file.ts'
import { openRaftStorage } from '../storage/raft-storage.ts'
import type { GroupStorage, RaftStorage } from '../storage/types.ts'
import { configurationOf, nameOf, newestConfiguration } from './configurations.ts'
import { hashIds } from './founding.ts'
import { readMark, withMark, type FolderState, type History } from './histories.ts'
import { readOptions, type NodeSettings, type RaftNodeOptions } from './options.ts'
import type { StateMachine } from './types.ts'

/** Runs in place of the plain recovery of `recoverCluster`. */
export type Rewrite = (folder: RewritableFolder) => Promise<void>

const chunkBytes = 2 ** 20
const emptyGroup = { index: 0, term: 0, configuration: configurationOf([]) }

/** A folder whose groups are not running. From `begin` until `finish`, no node starts with it. */
export class RewritableFolder {
  readonly #storage: RaftStorage
  readonly #settings: NodeSettings
  readonly #saved = new Set<string>()

  constructor(storage: RaftStorage, settings: NodeSettings) {
    this.#storage = storage
    this.#settings = settings
  }

  /** Empty if the folder has never been in a cluster. */
  get clusterId(): string {
    const { identity } = this.#storage
    // An interrupted plain recovery has overwritten the id.
    return identity.clusterId === 'recovering'
      ? hashIds([identity.id])
      : readMark(identity).clusterId
  }

  get state(): FolderState | undefined {
    return readMark(this.#storage.identity).state
  }

  get groups(): readonly string[] {
    return this.#storage.groups
  }

  /** The members by name, and the highest term, over all groups. */
  async describe(): Promise<{ members: Record<string, string>; term: number }> {
    const members: Record<string, string> = {}
    let term = 0
    for (const name of this.groups) {
      await this.#use(name, async ({ stored }) => {
        term = Math.max(term, stored.vote.term)
        for (const { id, address } of newestConfiguration(stored).members) {
          members[nameOf(id)] = address
        }
      })
    }
    return { members, term }
  }

  /** Applies all that the folder has of a group, also entries that may not be committed. */
  async load(name: string, machine: StateMachine<Uint8Array, unknown>): Promise<void> {
    if (!this.groups.includes(name)) return
    await this.#use(name, async (group) => {
      const { snapshot, entries } = group.stored
      if (snapshot.index > 0) machine.restore(await readSnapshot(group, snapshot.index))
      for (const { index, data, configuration } of entries) {
        if (configuration === undefined) machine.apply(data, index)
      }
    })
  }

  /** @param clusterId the cluster that the data comes from. */
  begin(state: 'recovering' | 'restoring', clusterId: string): Promise<void> {
    return this.#storage.saveIdentity(withMark(this.#storage.identity, state, clusterId))
  }

  /**
   * Replaces a group's log with a snapshot in which this node is the only member. A restored group
   * has the term 1 until its node starts, and a recovered one a higher term.
   */
  async save(name: string, content: Iterable<Uint8Array>): Promise<void> {
    const configuration = this.#configuration
    const written = Promise.withResolvers<unknown>()
    this.#storage.onFailed = written.reject
    const save = async (group: GroupStorage): Promise<void> => {
      const { vote, snapshot, entries, commitIndex } = group.stored
      const last: Pick<Entry, 'index' | 'term'> = entries.at(-1) ?? snapshot
      const term = this.state === 'restoring' ? 1 : Math.max(vote.term, last.term, 1) + 1
      const votedFor = this.#storage.identity.id
      group.write({
        id: 1,
        vote: { term, votedFor },
        snapshot: undefined,
        entries: [],
        commitIndex,
      })
      await written.promise
      await group.saveSnapshot({ index: last.index + 1, term, configuration }, content)
    }
    await this.#use(name, save, written.resolve)
    this.#saved.add(name)
  }

  /** The groups that were not saved keep their state. Resolves with the new cluster id. */
  async finish({ origin, history }: History): Promise<string> {
    for (const name of this.groups.filter((group) => !this.#saved.has(group))) {
      await appendConfiguration(this.#storage, name, this.#configuration)
    }
    const { identity } = this.#storage
    const suffix = hashIds([identity.id, String(this.#settings.random.u32())]).slice(0, 8)
    const clusterId = `${origin}.${history}.${suffix}`
    const founders = this.#configuration.members
    await this.#storage.saveIdentity({ ...identity, clusterId, founders, isReplacement: false })
    return clusterId
  }

  get #configuration(): Configuration {
    const { address, priority } = this.#settings
    return configurationOf([{ id: this.#storage.identity.id, address, priority }])
  }

  async #use(
    name: string,
    work: (group: GroupStorage) => Promise<void>,
    onWritten: (id: number) => void = () => {},
  ): Promise<void> {
    const group = this.#storage.openGroup(name, emptyGroup, onWritten)
    await work(group)
    await group.close()
  }
}

async function readSnapshot(group: GroupStorage, index: number): Promise<Uint8Array> {
  const reader = await group.openSnapshot(index)
  if (reader === undefined) throw raftError('SETTEE_RAFT_DAMAGED', 'a snapshot is missing')
  try {
    const content = Buffer.allocUnsafeSlow(reader.sizeBytes)
    for (let offset = 0; offset < content.length;) {
      const chunk = await reader.read(offset, chunkBytes)
      if (chunk.length === 0) throw raftError('SETTEE_RAFT_DAMAGED', 'a snapshot is incomplete')
      content.set(chunk, offset)
      offset += chunk.length
    }
    return content
  } finally {
    await reader.close()
  }
}

/** Opens the folder of a stopped node without a port, and creates it if it is missing. */
export async function useFolder<Result>(
  options: RaftNodeOptions,
  work: (folder: RewritableFolder) => Promise<Result>,
): Promise<Result> {
  const settings = readOptions(options)
  const { dir, cluster, name, maxEntryBytes, segmentBytes, files, clock, random, log } = settings
  const storage = await openRaftStorage({
    dir,
    cluster,
    name,
    maxEntryBytes,
    segmentBytes,
    files,
    clock,
    random,
    onWarning: log.warn,
  })
  try {
    return await work(new RewritableFolder(storage, settings))
  } finally {
    await storage.close()
  }
}

/** The node that a folder belongs to; undefined if no node has used it. It creates nothing. */
export async function readFolderOwner({
  dir,
  files = nodeFiles,
}: Pick<RaftNodeOptions, 'dir' | 'files'>): Promise<{ name: string; cluster: string } | undefined> {
  const names = await files.list(dir).catch((error: NodeJS.ErrnoException): string[] => {
    if (error.code === 'ENOENT') return []
    throw error
  })
  if (!names.includes('identity.json')) return undefined
  const file = path.join(dir, 'identity.json')
  const handle = await files.open(file)
  const bytes = Buffer.alloc(Math.min(handle.sizeBytes, chunkBytes))
  await readFully(handle, bytes, 0).finally(() => handle.close())
  const { id, cluster } = decodeIdentity(file, bytes).identity
  return { name: nameOf(id), cluster }
}

/** The entry has a new term, and commits the whole log before it once this node leads. */
export async function appendConfiguration(
  storage: RaftStorage,
  name: string,
  configuration: Configuration,
): Promise<void> {
  const written = Promise.withResolvers<unknown>()
  storage.onFailed = written.reject
  const group = storage.openGroup(name, { index: 0, term: 0, configuration }, written.resolve)
  const { vote, snapshot, entries, commitIndex } = group.stored
  const last = entries.at(-1) ?? snapshot
  const term = Math.max(vote.term, last.term) + 1
  group.write({
    id: 1,
    vote: { term, votedFor: storage.identity.id },
    snapshot: undefined,
    entries: [{ index: last.index + 1, term, data: new Uint8Array(0), configuration }],
    commitIndex,
  })
  await written.promise
  await group.close()
}
