/** Decides at the start what an empty or damaged folder becomes, by asking the other nodes. */
import { hash } from 'node:crypto'
import { isSetteeError, messageOf, retry, type SetteeError } from '@settee/kit/internal'
import type { Member } from '../core/types.ts'
import { raftError } from '../errors.ts'
import type { Identity } from '../storage/types.ts'
import type { Transport } from '../transport/types.ts'
import { nameOf, quoteNames } from './configurations.ts'
import { isLaterHistory } from './histories.ts'
import { badOption } from '../transport/options.ts'
import { type NodeSettings } from './options.ts'
import { decodeJson, encodeRequest } from './requests.ts'

/** A node's response to `hello`. */
export interface Hello extends Member {
  /** Empty until it has founded or joined a cluster. */
  readonly clusterId: string
  /** The names with which it is ready to found a cluster; empty if it is not. */
  readonly foundsWith: readonly string[]
  readonly founders: readonly Member[]
  /** The members of all its groups. */
  readonly members: readonly Member[]
  /** The names without which one of its groups has no majority. */
  readonly indispensable: readonly string[]
  /** The names of the current leaders of its groups. */
  readonly leaders: readonly string[]
}

/**
 * The response or error of each node that was asked: by name for the nodes in the option `members`,
 * and by address for the others.
 */
type Round = ReadonlyMap<string, Hello | Error>

export async function askNode(
  settings: NodeSettings,
  transport: Transport,
  address: string,
): Promise<Hello> {
  const request = encodeRequest('hello', '', {})
  const timeoutMs = Math.max(1000, settings.electionTimeoutMs)
  return decodeJson(await transport.ask(address, request, timeoutMs)) as Hello
}

/** Asks the other nodes in the option `members`. */
export async function askNodes(
  settings: NodeSettings,
  transport: Transport,
  onHello?: (hello: Hello) => void,
): Promise<Round> {
  const others = Object.entries(settings.members).filter(([name]) => name !== settings.name)
  const answers = others.map(async ([name, address]) => {
    const answer = await askNode(settings, transport, address).catch((error: Error) => error)
    if (!(answer instanceof Error)) onHello?.(answer)
    return [name, answer] as const
  })
  return new Map(await Promise.all(answers))
}

/**
 * Asks the other nodes in the option `members`, and every member that a response names. The nodes
 * in the option may all have left the groups, and then know only the members of that time.
 */
export async function askCluster(
  settings: NodeSettings,
  transport: Transport,
  onHello?: (hello: Hello) => void,
): Promise<Round> {
  const askedAddresses = new Set([settings.address, ...Object.values(settings.members)])
  const further = new Map<string, Hello | Error>()
  const searches: Promise<void>[] = []
  const askMember = async (address: string, clusterId: string): Promise<void> => {
    const answer = await askNode(settings, transport, address).catch((error: Error) => error)
    // The address of a former member may belong to another cluster by now.
    if (!(answer instanceof Error) && answer.clusterId !== clusterId) return
    further.set(address, answer)
    if (!(answer instanceof Error)) follow(answer)
  }
  const follow = (hello: Hello): void => {
    onHello?.(hello)
    for (const { id, address } of hello.members) {
      if (askedAddresses.has(address) || nameOf(id) === settings.name) continue
      askedAddresses.add(address)
      searches.push(askMember(address, hello.clusterId))
    }
  }
  const round = await askNodes(settings, transport, follow)
  while (searches.length > 0) await Promise.all(searches.splice(0))
  // Sorted, so that the logged text does not change with the order of the responses.
  return new Map([...round, ...[...further].toSorted(([left], [right]) => (left < right ? -1 : 1))])
}

/** Asks in rounds until `decide` returns something other than the text of what it waits for. */
async function askUntil<Decision extends object>(
  settings: NodeSettings,
  ask: () => Promise<Round>,
  decide: (round: Round, hellos: readonly Hello[]) => Decision | string,
): Promise<Decision> {
  const { name, clock, random, signal, log, electionTimeoutMs } = settings
  const waiting = raftError('SETTEE_RAFT_UNREACHABLE', 'the other nodes have not responded')
  const startMs = clock.monotonic()
  let logged = { text: '', atMs: -Infinity }
  const attempt = async (): Promise<Decision> => {
    signal?.throwIfAborted()
    const round = await ask()
    const hellos = [...round.values()].filter((one): one is Hello => !(one instanceof Error))
    const decision = decide(round, hellos)
    if (typeof decision !== 'string') return decision
    const nowMs = clock.monotonic()
    const isLate = nowMs - startMs > 5 * electionTimeoutMs
    const text = `${isLate ? 'still ' : ''}waits for ${decision}`
    if (text !== logged.text || nowMs - logged.atMs > 60_000) {
      log[isLate ? 'warn' : 'info'](`node "${name}" ${text}`)
      logged = { text, atMs: nowMs }
    }
    throw waiting
  }
  return retry(attempt, {
    backoff: { minMs: Math.min(20, electionTimeoutMs / 10), maxMs: electionTimeoutMs / 2 },
    shouldRetry: (error) => error === waiting,
    clock,
    random,
    ...(signal && { signal }),
  }).catch((error: unknown) => {
    signal?.throwIfAborted()
    throw error
  })
}

export function listFounderNames({ name, members, join }: NodeSettings): string[] {
  return join === true || !Object.hasOwn(members, name) ? [] : Object.keys(members).toSorted()
}

export function hashIds(ids: readonly string[]): string {
  return hash('sha256', ids.join(' ')).slice(0, 16)
}

/** Founds or joins a cluster, and returns the identity to store. */
export function enterCluster(
  settings: NodeSettings,
  transport: Transport,
  identity: Identity,
): Promise<Identity> {
  const { address, priority } = settings
  const names = identity.isReplacement ? [] : listFounderNames(settings)
  const ask = (): Promise<Round> => askNodes(settings, transport)
  return askUntil(settings, ask, (round, hellos) => {
    // A member of a history that a recovery has ended may still be running.
    const founded = hellos.filter(
      ({ clusterId }) =>
        clusterId !== '' && !hellos.some((other) => isLaterHistory(other.clusterId, clusterId)),
    )
    if (founded.length > 0) return joinCluster(settings, identity, founded)
    // A refusal by everybody will not heal, unlike one by a single misconfigured node.
    const answers = [...round.values()]
    if (answers.length > 0 && answers.every(isRefusal)) throw answers[0]!
    if (names.length === 0)
      return `a member of the cluster: ${describeRound(round, () => 'is empty')}`
    const missing = describeRound(round, (hello, name) => {
      if (nameOf(hello.id) !== name) return `has the name "${nameOf(hello.id)}"`
      if (hello.foundsWith.length === 0) return 'waits for a running cluster'
      const isSame = hello.foundsWith.join() === names.join()
      return isSame ? undefined : `has the members ${quoteNames(hello.foundsWith)}`
    })
    if (missing !== '') return `all founders: ${missing}`
    const founders = [{ id: identity.id, address, priority }, ...hellos]
      .map((one) => ({ id: one.id, address: one.address, priority: one.priority }))
      .toSorted((left, right) => (left.id < right.id ? -1 : 1))
    return { ...identity, founders, clusterId: hashIds(founders.map(({ id }) => id)) }
  })
}

function isRefusal(answer: Hello | Error): answer is SetteeError {
  return (
    isSetteeError(answer, 'SETTEE_RAFT_WRONG_CLUSTER') ||
    isSetteeError(answer, 'SETTEE_RAFT_REFUSED')
  )
}

function describeRound(
  round: Round,
  describe: (hello: Hello, name: string) => string | undefined,
): string {
  const lines = [...round].flatMap(([name, answer]) => {
    const text = answer instanceof Error ? `(${messageOf(answer)})` : describe(answer, name)
    return text === undefined ? [] : [`"${name}" ${text}`]
  })
  return lines.join('; ')
}

function joinCluster(
  settings: NodeSettings,
  identity: Identity,
  hellos: readonly Hello[],
): Identity {
  const { name, join, replace } = settings
  const own = hellos.find(({ founders }) => founders.some(({ id }) => id === identity.id))
  if (own !== undefined) return { ...identity, clusterId: own.clusterId, founders: own.founders }
  const { clusterId } = hellos[0]!
  if (hellos.some((hello) => hello.clusterId !== clusterId)) {
    const list = hellos.map((hello) => `"${nameOf(hello.id)}" has ${hello.clusterId}`).join(', ')
    throw raftError('SETTEE_RAFT_WRONG_CLUSTER', `the members have different cluster ids: ${list}`)
  }
  if (replace === true || identity.isReplacement) {
    return { ...identity, clusterId, isReplacement: true }
  }
  if (hellos.some(({ members }) => members.some(({ id }) => nameOf(id) === name))) {
    throw stateLost(name)
  }
  if (join === true) return { ...identity, clusterId }
  throw badOption(`the cluster has been founded without "${name}"; to add it, set join: true`)
}

export function stateLost(name: string): SetteeError {
  return raftError(
    'SETTEE_RAFT_STATE_LOST',
    `the cluster has a member "${name}", but this folder does not hold its data. If the data is ` +
      'lost, start this node with replace: true, and it copies the state from the others',
  )
}

/** Resolves when the others have a leader without this node. @throws if they cannot have one. */
export async function waitUntilReplaceable(
  settings: NodeSettings,
  transport: Transport,
  damage: SetteeError,
): Promise<void> {
  const { name } = settings
  const ask = (): Promise<Round> => askCluster(settings, transport)
  await askUntil(settings, ask, (round, hellos) => {
    if (round.size === 0 || hellos.some(({ indispensable }) => indispensable.includes(name))) {
      throw cannotRepair(damage)
    }
    if (hellos.some(({ leaders }) => leaders.some((leader) => leader !== name))) return {}
    const others = describeRound(round, () => 'has no leader')
    return `a leader from which to repair its folder (${damage.message}): ${others}`
  })
}

export function cannotRepair(damage: SetteeError): SetteeError {
  const message =
    `${damage.message}. The other members have no majority without this node, so they cannot ` +
    'repair it. Nothing was moved; restore the folder from a backup'
  return raftError(damage.code as 'SETTEE_RAFT_DAMAGED', message, { cause: damage })
}
