/**
 * The replicated state of the group directory: with which members each group starts.
 *
 * A founder that has stored the directory starts no further group on its own, and reports those
 * that it has. A group that a majority of the founders has not reported can never get a majority
 * of their votes, so the directory may give it other members. It does so once for each name.
 */
import { refuseNewerVersion } from '@settee/kit/internal'
import type { Member, MemberId } from '../core/types.ts'
import { formatError } from '../storage/folder.ts'
import type { StateMachine } from './types.ts'

/** @format */
export const directoryName = 'settee.directory'

/** @format `founders` is for a group that the founders may have started on their own. */
export type FirstMembers = readonly Member[] | 'founders'

/** @format */
export interface FounderReport {
  readonly id: MemberId
  readonly founderCount: number
  readonly groups: readonly string[]
}

/** @format */
export type DirectoryCommand = { readonly version: 1; readonly clusterId: string } & (
  | { readonly report: FounderReport }
  | { readonly group: string; readonly members: readonly Member[] }
)

/** @format */
interface Snapshot {
  readonly version: 1
  readonly clusterId: string
  readonly founderCount: number
  readonly reporters: readonly MemberId[]
  readonly groups: readonly [string, FirstMembers][]
}

export class DirectoryState implements StateMachine<DirectoryCommand, void> {
  /** A recovery starts a cluster with a new id, for which the earlier commands do not count. */
  #clusterId = ''
  #founderCount = 0
  #reporters = new Set<MemberId>()
  #groups = new Map<string, FirstMembers>()

  /** Whether a majority of the founders has reported. */
  isComplete(clusterId: string): boolean {
    return clusterId === this.#clusterId && this.#reporters.size * 2 > this.#founderCount
  }

  needsReport(clusterId: string, id: MemberId): boolean {
    return clusterId !== this.#clusterId || !(this.isComplete(clusterId) || this.#reporters.has(id))
  }

  find(clusterId: string, group: string): FirstMembers | undefined {
    return clusterId === this.#clusterId ? this.#groups.get(group) : undefined
  }

  apply(command: DirectoryCommand): void {
    checkVersion(command.version)
    const { clusterId } = command
    if (clusterId !== this.#clusterId) {
      this.#load({ version: 1, clusterId, founderCount: 0, reporters: [], groups: [] })
    }
    const isComplete = this.isComplete(clusterId)
    if ('group' in command) {
      const { group, members } = command
      if (isComplete && !this.#groups.has(group)) this.#groups.set(group, members)
    } else if (!isComplete) {
      const { id, founderCount, groups } = command.report
      this.#founderCount = founderCount
      this.#reporters.add(id)
      for (const group of groups) this.#groups.set(group, 'founders')
    }
  }

  snapshot(): Uint8Array {
    const snapshot: Snapshot = {
      version: 1,
      clusterId: this.#clusterId,
      founderCount: this.#founderCount,
      reporters: [...this.#reporters],
      groups: [...this.#groups],
    }
    return Buffer.from(JSON.stringify(snapshot))
  }

  restore(bytes: Uint8Array): void {
    const snapshot = JSON.parse(Buffer.from(bytes).toString()) as Snapshot
    checkVersion(snapshot.version)
    this.#load(snapshot)
  }

  #load({ clusterId, founderCount, reporters, groups }: Snapshot): void {
    this.#clusterId = clusterId
    this.#founderCount = founderCount
    this.#reporters = new Set(reporters)
    this.#groups = new Map(groups)
  }
}

function checkVersion(version: number): void {
  refuseNewerVersion('the group directory', version, 1, formatError)
}
