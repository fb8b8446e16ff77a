/** Makes the folder of one survivor the only member of a new history of its store. */
import {
  readFolderOwner,
  startRewritingNode,
  useFolder,
  type RaftNodeOptions,
  type RewritableFolder,
} from '@settee/raft/internal'
import { Commands } from '../core/commands.ts'
import { KvMachine } from '../core/machine.ts'
import { badRequest } from '../errors.ts'
import { groupOf, type RangeConfig } from '../protocol/messages.ts'
import { writeHistory, type HistoryOptions, type NewHistory, type Source } from './rewrite.ts'

export interface RecoveryOptions extends HistoryOptions {
  /** A range of which the folder has nothing starts empty, and does not stop the recovery. */
  readonly allowMissingRanges?: boolean | undefined
}

/**
 * Takes the options with which the stopped node is started. It listens on the node's port, and
 * refuses while a node in `members` or a member that the folder names is running.
 */
export async function recoverKvStore(
  node: RaftNodeOptions,
  options: RecoveryOptions = {},
): Promise<NewHistory> {
  const { clusterId, members } = await useStoreFolder(node, async (folder) => {
    // This is the way out if the history that has ended this one is lost too.
    if (folder.state === 'superseded') await folder.begin('recovering', folder.clusterId)
    return { clusterId: folder.clusterId, ...(await folder.describe()) }
  })
  const given = new Set([node.address, ...Object.values(node.members)])
  const others = Object.entries(members).filter(
    ([name, at]) => name !== node.name && !given.has(at),
  )
  let result: NewHistory | undefined
  const started = await startRewritingNode(
    {
      ...node,
      members: { ...Object.fromEntries(others), ...node.members },
      recoverCluster: clusterId,
    },
    async (folder) =>
      void (result = await recoverFolder(folder, { clock: node.clock, ...options })),
  )
  await started.close()
  return result!
}

export function recoverFolder(
  folder: RewritableFolder,
  options: RecoveryOptions,
): Promise<NewHistory> {
  return writeHistory(folder, 'recovering', readFolder(folder, options), options)
}

/** Opens the folder of a stopped node that has been a member of a store. */
export async function useStoreFolder<Result>(
  node: RaftNodeOptions,
  work: (folder: RewritableFolder) => Promise<Result>,
): Promise<Result> {
  const noStore = badRequest(`${node.dir} holds no key-value store; correct the folder's path`)
  if ((await readFolderOwner(node)) === undefined) throw noStore
  return useFolder(node, async (folder) => {
    if (folder.state === 'restoring') {
      throw badRequest(`the restore of ${node.dir} was interrupted; repeat it`)
    }
    if (!folder.groups.includes(groupOf(0))) throw noStore
    return work(folder)
  })
}

export function readFolder(folder: RewritableFolder, options: RecoveryOptions): Source {
  async function* readRanges(): AsyncGenerator<KvMachine> {
    let first: RangeConfig | undefined
    for (let range = 0; range <= (first?.splitKeys.length ?? 0); range++) {
      const machine = new KvMachine()
      await folder.load(groupOf(range), machine)
      first ??= machine.commands?.config
      if (machine.commands === undefined) {
        if (first === undefined || options.allowMissingRanges !== true) throw lacksRange(range)
        options.onProgress?.(`this folder has never received range ${range}, so it starts empty`)
        machine.commands = new Commands(machine.store, { ...first, range })
      }
      yield machine
    }
  }
  return { clusterId: folder.clusterId, readRanges }
}

function lacksRange(range: number): Error {
  const wayOut = range === 0 ? '' : ', or add --allow-missing-ranges to go on without its keys'
  return badRequest(
    `this folder has never received range ${range}. Use another member's folder or a backup${wayOut}`,
  )
}
