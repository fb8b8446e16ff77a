/** Creates the nodes of one process. They share its databases, or its Raft member. */
import type { CreateMembership, MembershipOptions } from '@settee/boot/internal'
import { Succession } from '../core/succession.ts'
import type { ClusterSettings } from '../settings.ts'
import { Databases } from './database/databases.ts'
import { Node } from './node.ts'
import { isRaftUrl } from './raft/address.ts'
import { refuseOtherEngine } from './raft/folder.ts'
import type { RaftMember } from './raft/raft-member.ts'

export async function loadMembership(url: string): Promise<CreateMembership> {
  const raft = isRaftUrl(url) ? await import('./raft/raft-member.ts') : undefined
  let member: RaftMember | undefined
  let databases: Databases | undefined
  let succession: Succession | undefined
  const create = (options: MembershipOptions): Node => {
    const { ctx } = options
    const settings = options.settings as ClusterSettings
    const isJoining = settings.join || settings.replace
    if (ctx.dataDir !== null) refuseOtherEngine(ctx.dataDir, raft !== undefined, isJoining)
    member ??= raft && new raft.RaftMember(ctx, url, settings)
    if (member !== undefined) member.ctx = ctx
    databases ??= new Databases(settings['database-connections'])
    databases.getLog = () => ctx.log
    // Only an embedded control plane has these settings.
    const { instances, 'takeover-limit': limitMs } = ctx.settings.values
    if (instances === 'takeover') succession ??= new Succession(settings.lease, limitMs as number)
    return new Node(options, databases, member, succession)
  }
  const close = async (): Promise<void> => {
    databases?.close()
    await member?.close()
  }
  return Object.assign(create, { close })
}
