/** The commands `settee jraft …`. They load the client's code only when they run. */
import {
  booleanOption,
  defineCommand,
  formatTable,
  print,
  printJson,
} from '@settee/boot/internal/cli'
import { renderFields, usageError, type Command, type ModuleCli } from '@settee/boot/internal/cli'
import { messageOf } from '@settee/kit/internal'
import type { JRaftAdmin } from './client/admin.ts'
import type { Transport } from './client/caller.ts'
import { includesPeer, isSamePeer } from './protocol/peer-id.ts'

const groupOptions = {
  group: { type: 'string', default: '', summary: 'The id of the JRaft group. Required.' },
  peers: {
    type: 'string',
    default: '',
    summary: 'Some peers of the group, as HOST:PORT with commas between them.',
  },
  transport: { type: 'string', default: 'bolt', summary: 'bolt, or grpc as in Nacos.' },
} as const

const adminOptions = {
  ...groupOptions,
  timeout: {
    type: 'durationMs',
    default: 30_000,
    summary: 'Maximum time to look for the leader, and to wait for a change.',
  },
  json: booleanOption('Print the answer as JSON.'),
} as const

interface AdminCommand {
  readonly verb: string
  /** The usage, which also determines the allowed number of arguments. */
  readonly arguments: '' | '[PEER]' | 'PEER' | 'PEER…' | 'NODE PEER…'
  readonly summary: string
  readonly details?: string
  /** The summary of `--accept-data-loss`, for a command that needs this flag. */
  readonly confirmation?: string
  /** Resolves with the answer as JSON and as text. */
  run(admin: JRaftAdmin, peers: readonly string[]): Promise<readonly [object, string]>
}

const argumentCounts = {
  '': [0, 0],
  '[PEER]': [0, 1],
  PEER: [1, 1],
  'PEER…': [1, Infinity],
  'NODE PEER…': [2, Infinity],
} as const

function splitList(text: string): string[] {
  return text.split(/[\s,]+/).filter((item) => item !== '')
}

function defineAdminCommand({ verb, confirmation, ...command }: AdminCommand): Command {
  const extra =
    confirmation === undefined ? {} : { 'accept-data-loss': booleanOption(confirmation) }
  return defineCommand({
    ...command,
    words: `jraft ${verb}`,
    options: { ...adminOptions, ...extra } as typeof adminOptions,
    async run({ options, positional, isJson }) {
      const named = positional.flatMap(splitList)
      const [min, max] = argumentCounts[command.arguments]
      // A reset contacts only the named node.
      const peers = confirmation === undefined ? splitList(options.peers) : named.slice(0, 1)
      if (named.length < min || named.length > max || options.group === '' || peers.length === 0) {
        const flags = confirmation === undefined ? '--peers HOST:PORT,…' : '--accept-data-loss'
        throw usageError(
          `usage: settee jraft ${`${verb} ${command.arguments}`.trim()} --group ID ${flags}`,
        )
      }
      if (confirmation !== undefined && Reflect.get(options, 'accept-data-loss') !== true) {
        throw usageError(
          `${verb} can lose committed entries; read its --help, and confirm with --accept-data-loss`,
        )
      }
      const { createJRaftAdmin } = await import('./client/admin.ts')
      const transport = options.transport as Transport
      const admin = createJRaftAdmin({
        group: options.group,
        peers,
        transport,
        timeoutMs: options.timeout,
      })
      const [json, text] = await command.run(admin, named).finally(() => admin.close())
      if (isJson) printJson(json)
      else print(text)
    },
  })
}

/** A change prints only what it did, because a later query could fail although the change holds. */
function defineChange(
  help: Omit<AdminCommand, 'run'>,
  resultLabel: string,
  change: (admin: JRaftAdmin, peers: readonly string[]) => Promise<string | void>,
): Command {
  return defineAdminCommand({
    ...help,
    async run(admin, named) {
      const result = await change(admin, named)
      const peers = typeof result === 'string' ? [result] : named
      return [{ done: help.verb, peers }, `${resultLabel} ${peers.join(', ')}.`]
    },
  })
}

async function listMembers(admin: JRaftAdmin) {
  const { group, leader, peers, learners, alive } = await admin.status()
  const members = [...peers, ...learners].map((peer) => ({
    peer,
    role: isSamePeer(peer, leader) ? 'leader' : peers.includes(peer) ? 'follower' : 'learner',
    isAlive: includesPeer(alive, peer),
  }))
  return { group, leader, members }
}

const list = defineAdminCommand({
  verb: 'list',
  arguments: '',
  summary: 'List the leader, followers and learners of a JRaft group, and who is alive.',
  async run(admin) {
    const status = await listMembers(admin)
    const rows = status.members.map(({ peer, role, isAlive }) => [
      peer,
      role,
      isAlive ? 'yes' : 'no',
    ])
    return [status, formatTable(['peer', 'role', 'alive'], rows)]
  },
})

const show = defineAdminCommand({
  verb: 'show',
  arguments: '[PEER]',
  summary: 'Show a member as the leader sees it, and whom it follows. Default: the leader.',
  async run(admin, [named]) {
    const { group, leader, members } = await listMembers(admin)
    const peer = named ?? leader
    const member = members.find((one) => isSamePeer(one.peer, peer)) ?? {
      peer,
      role: 'not a member',
      isAlive: false,
    }
    const view = await admin.leaderSeenBy(peer).then(
      (follows) => ({ follows: follows ?? null }),
      (error: unknown) => ({ problem: messageOf(error) }),
    )
    const fields = { group, ...member, leader, ...view }
    const { isAlive, ...rest } = fields
    return [fields, renderFields({ ...rest, alive: isAlive ? 'yes' : 'no' })]
  },
})

const changes = [
  defineChange(
    { verb: 'add-peer', arguments: 'PEER', summary: 'Add a running node as a voter.' },
    'Added the voter',
    (admin, [peer]) => admin.addPeer(peer!),
  ),
  defineChange(
    { verb: 'remove-peer', arguments: 'PEER', summary: 'Remove a voter.' },
    'Removed the voter',
    (admin, [peer]) => admin.removePeer(peer!),
  ),
  defineChange(
    { verb: 'change-peers', arguments: 'PEER…', summary: 'Replace the voters; keep the learners.' },
    'The voters are now',
    (admin, peers) => admin.changePeers(peers),
  ),
  defineChange(
    { verb: 'add-learners', arguments: 'PEER…', summary: 'Add members that do not vote.' },
    'Added the learners',
    (admin, peers) => admin.addLearners(peers),
  ),
  defineChange(
    { verb: 'remove-learners', arguments: 'PEER…', summary: 'Remove learners.' },
    'Removed the learners',
    (admin, peers) => admin.removeLearners(peers),
  ),
  defineChange(
    {
      verb: 'transfer-leader',
      arguments: '[PEER]',
      summary: 'Make a voter the leader. Default: the one with the longest log.',
    },
    'The leader is now',
    (admin, [peer]) => admin.transferLeader(peer),
  ),
  defineChange(
    {
      verb: 'snapshot',
      arguments: '[PEER]',
      summary: 'Make a node save a snapshot. Default: the leader.',
    },
    'Saved a snapshot on',
    (admin, [peer]) => admin.snapshot(peer),
  ),
  defineChange(
    {
      verb: 'reset-peers',
      arguments: 'NODE PEER…',
      summary: "Overwrite one node's voters, after the majority is lost for good.",
      details: `This bypasses consensus. Entries that NODE has not received are lost, even if
they were committed. If the other nodes still run or return, the group splits in
two. The learners are dropped.`,
      confirmation: 'Confirm that committed entries may be lost. Required.',
    },
    'Reset the voters of',
    async (admin, [node, ...peers]) => {
      await admin.resetPeers(node!, peers, { acceptDataLoss: true })
      return node!
    },
  ),
]

const follow = defineCommand({
  words: 'jraft follow',
  arguments: 'DIR',
  summary: 'Run a learner that prints committed entries as JSON lines and keeps a backup.',
  details: `DIR holds the newest snapshot and the entries after it. With --peers the learner
adds itself to the group; it stays a member until remove-learners. After a crash
the last entries may be printed again, with the same indexes.`,
  options: {
    ...groupOptions,
    address: {
      type: 'string',
      default: '',
      summary: 'The HOST:PORT at which the group reaches this learner. Required.',
    },
    bind: {
      type: 'string',
      default: '',
      summary: 'The interface to listen on. Empty means the host of --address.',
    },
    'allow-remote': booleanOption('Listen beyond loopback, although JRaft has no authentication.'),
    'refresh-bytes': {
      type: 'sizeBytes',
      default: 256 * 2 ** 20,
      summary: "Ask for a newer snapshot each time the backup's log has grown by this size.",
    },
    'max-message-bytes': {
      type: 'sizeBytes',
      default: 8 * 2 ** 20,
      summary: 'The limit of one request of the leader.',
    },
    'max-snapshot-bytes': {
      type: 'sizeBytes',
      default: 64 * 2 ** 30,
      summary: 'The limit of a snapshot.',
    },
  },
  async run({ options, positional }) {
    const { group, address, peers, bind } = options
    if (positional.length !== 1 || group === '' || address === '') {
      throw usageError('usage: settee jraft follow DIR --group ID --address HOST:PORT')
    }
    await (
      await import('./follow.ts')
    )
      .follow({
        group,
        address,
        dir: positional[0]!,
        transport: options.transport as Transport,
        registerWith: peers === '' ? undefined : splitList(peers),
        host: bind === '' ? undefined : bind,
        allowRemote: options['allow-remote'],
        refreshBytes: options['refresh-bytes'],
        maxMessageBytes: options['max-message-bytes'],
        maxSnapshotBytes: options['max-snapshot-bytes'],
      })
      .catch(async (error: unknown) => {
        const { nameAddressSettings } = await import('@settee/boot/internal')
        const flags = { host: '--bind', port: '--address', allowRemote: '--allow-remote' }
        throw nameAddressSettings(error, flags)
      })
  },
})

export const cli: ModuleCli = { commands: [list, show, ...changes, follow] }
