/**
 * This process's member of the Raft group that stores the journal. It outlives the modules, which
 * start again after each step-down, so that a change of leader never costs a vote.
 *
 *     found or join ─► wait for a majority ─► replicate a restored backup ─► wait for all founders
 */
import { randomBytes } from 'node:crypto'
import { addAbortListener } from 'node:events'
import { rm } from 'node:fs/promises'
import { hostname } from 'node:os'
import type { AppContext } from '@settee/boot/internal'
import { nodeFiles } from '@settee/journal/internal'
import { isSetteeError, messageOf, retry, type Logger } from '@settee/kit/internal'
import { bytesCodec, startRaftNode, type RaftGroup, type RaftNode } from '@settee/raft/internal'
import type { StateMachine } from '@settee/raft/internal'
import { assertMayBind } from '@settee/wire/internal'
import type { RaftView } from '../../api.ts'
import { readCut, writeRows } from '../journal/cut.ts'
import { RaftState, type Command } from '../../core/raft-state.ts'
import { isEngineUnavailable, outdated } from '../../core/reading.ts'
import { clusterError, refused } from '../../errors.ts'
import { decodeCommand, encodeCommand } from '../../protocol/raft-frames.ts'
import { encodeSnapshot, restoreSnapshot } from '../../protocol/raft-frames.ts'
import type { ClusterSettings } from '../../settings.ts'
import { findOwnName, parseRaftAddress, type RaftAddress } from './address.ts'
import { groupName, importFileOf, memberDirOf, readImport } from './folder.ts'
import { createLocalLog, pieceBytes, RaftEngine, type CommandLog } from './raft-engine.ts'

export type RaftContext = Pick<AppContext, 'dataDir' | 'log' | 'clock' | 'token' | 'admission'>

/** The least time limit of a call, as with a database, in ms. */
const timeoutMs = 5000
/** The time limit of a change of members, which includes the transfer of the state, in ms. */
const changeTimeoutMs = 120_000
/** Applies unless `--cluster.election-timeout` is set. */
const maxElectionTimeoutMs = 1000
const backoff = { minMs: 20, maxMs: 500 }

export class RaftMember implements CommandLog {
  readonly state = new RaftState()
  readonly address: RaftAddress
  readonly name: string
  /** The context of the modules that currently run. */
  ctx: RaftContext
  readonly #settings: ClusterSettings
  #node: RaftNode | undefined
  #group: RaftGroup<Uint8Array, boolean> | undefined
  #started: Promise<void> | undefined
  /** What the state machine has thrown. */
  #failure: Error | undefined
  #nextTransferMs = -Infinity
  #isClosed = false

  /** @throws SETTEE_CLUSTER_BAD_OPTION. */
  constructor(ctx: RaftContext, url: string, settings: ClusterSettings) {
    this.ctx = ctx
    this.#settings = settings
    this.address = parseRaftAddress(url)
    const hosts = [settings.advertise, hostname(), settings.host]
    this.name = findOwnName(this.address, settings.name, hosts)
    if (ctx.dataDir !== null) return
    const message = '--journal raft://… keeps the journal in the folder of --data; name a folder'
    throw clusterError('SETTEE_CLUSTER_BAD_OPTION', message)
  }

  /** The first call starts the member, and waits for the other nodes until `signal` aborts. */
  async openEngine(signal: AbortSignal): Promise<RaftEngine> {
    await (this.#started ??= this.#start(signal).catch((error) => Promise.reject(nameFlags(error))))
    return new RaftEngine(this)
  }

  /** Transfers the Raft leadership, and releases the port and the folder. */
  async close(): Promise<void> {
    await this.#started?.catch(() => {})
    this.#isClosed = true
    await this.#node?.close()
  }

  async #start(signal: AbortSignal): Promise<void> {
    const { host, lease, join, replace } = this.#settings
    const { dataDir, token, admission } = this.ctx
    const electionTimeoutMs =
      this.#settings['election-timeout'] || Math.min(Math.round(lease / 2), maxElectionTimeoutMs)
    assertMayBind('raft', host, admission.isStrict)
    this.#node = await startRaftNode({
      name: this.name,
      dir: memberDirOf(dataDir!),
      members: this.address.members,
      cluster: this.address.cluster,
      host,
      join,
      replace,
      electionTimeoutMs,
      requestTimeoutMs: Math.max(timeoutMs, 5 * electionTimeoutMs),
      maxEntryBytes: 2 * pieceBytes,
      token,
      admission,
      log: forwardLog(() => this.ctx.log),
      signal,
    })
    this.#group = await this.#node.openGroup(groupName, this.#createMachine(), {
      codec: bytesCodec,
    })
    const { clock } = this.ctx
    let nextLogMs = clock.monotonic() + timeoutMs
    const shouldRetry = (error: unknown): boolean => {
      if (!isEngineUnavailable(error)) return false
      if (clock.monotonic() < nextLogMs) return true
      nextLogMs = clock.monotonic() + 6 * timeoutMs
      this.ctx.log.warn(`${error.message}; waiting`)
      return true
    }
    const engine = new RaftEngine(this)
    using _ = addAbortListener(signal, () => engine.close())
    await retry(() => this.#openJournal(engine), { backoff, shouldRetry, signal, clock })
  }

  #createMachine(): StateMachine<Uint8Array, boolean> {
    const { state } = this
    // Raft reports only that the state machine has failed, but the exit code depends on the cause.
    const keepFailure = <Result>(work: () => Result): Result => {
      try {
        return work()
      } catch (error) {
        throw (this.#failure = error as Error)
      }
    }
    return {
      apply: (bytes) => keepFailure(() => state.apply(decodeCommand(bytes))),
      snapshot: () => encodeSnapshot(state.capture()),
      restore: (bytes) => keepFailure(() => restoreSnapshot(state, bytes)),
    }
  }

  /**
   * A new journal opens only when every founder is ready, because any of them may have a restored
   * backup. Otherwise the others would begin an empty journal first.
   */
  async #openJournal(engine: RaftEngine): Promise<void> {
    const { state, name } = this
    const dataDir = this.ctx.dataDir!
    const founders = Object.keys(this.address.members)
    await engine.readLease(0)
    const imported = await readImport(dataDir)
    const isRefused = imported && (await engine.prepare(imported.secret)) !== imported.secret
    if (imported && !isRefused && state.lease.checkpoint === '') {
      await writeRows(engine, await readCut(new RaftEngine(createLocalLog(imported))))
    }
    if (!state.isOpen && (imported || !state.readyNames.includes(name))) {
      await this.submit({ op: 'ready', name, founders, secret: randomBytes(32).toString('base64') })
    }
    if (isRefused) {
      throw clusterError(
        'SETTEE_CLUSTER_OTHER_JOURNAL',
        `${dataDir} has a restored backup, but the cluster already has a journal; restore into ` +
          'the folder of only one node, and give all other nodes empty folders',
      )
    }
    if (imported) await rm(importFileOf(dataDir)).then(() => nodeFiles.syncDir(dataDir))
    if (state.isOpen) return
    const names = founders.filter((one) => !state.readyNames.includes(one)).join(', ')
    throw this.#away(
      names ? `the first start of ${names} has not finished` : 'its restore is incomplete',
    )
  }

  // ---- for the engine -------------------------------------------------------------------------

  async submit(command: Command): Promise<boolean> {
    const isApplied = await this.#group!.submit(encodeCommand(command)).catch(this.#translate)
    if (isApplied && command.op === 'beat' && this.state.isOpen) this.#takeRaftLeadership()
    return isApplied
  }

  catchUp(): Promise<void> {
    return this.#group!.read(() => {}).catch(this.#translate)
  }

  explainClosed(): Error {
    return this.#away('it was closed')
  }

  /** Makes the holder of the lease the Raft leader, which saves a round trip for each batch. */
  #takeRaftLeadership(): void {
    const nowMs = this.ctx.clock.monotonic()
    if (this.#group!.isLeader || nowMs < this.#nextTransferMs) return
    // A transfer pauses the writes, so one that fails is not repeated soon.
    this.#nextTransferMs = nowMs + 2 * timeoutMs
    this.#group!.transferLeadership(this.name).then(
      () => (this.#nextTransferMs = -Infinity),
      (error: unknown) => this.ctx.log.debug(error),
    )
  }

  /** Every error that can pass counts as in doubt, even if Raft knows that nothing was written. */
  readonly #translate = (error: unknown): never => {
    if (this.#failure !== undefined) throw this.#failure
    // The journal is still open if the stop of the process has exceeded its limit.
    if (this.#isClosed) throw outdated('this node has stopped')
    // This ends the process. Its next start repairs the member, or reports why it cannot.
    if (this.#group!.status().role === 'stopped') throw nameFlags(error)
    throw this.#away(this.describe().problem || messageOf(error), error)
  }

  #away(problem: string, cause?: unknown): Error {
    const message = `the journal in ${this.address.shown} cannot be used: ${problem}`
    return clusterError('SETTEE_CLUSTER_ENGINE_AWAY', message, { cause })
  }

  // ---- for the operator -----------------------------------------------------------------------

  describe(): RaftView {
    const status = this.#group!.status()
    const members = status.members.map(({ name, address, isVoter, isReachable, matchIndex }) => ({
      name,
      address,
      role: !isVoter ? 'learner' : name === status.leader ? 'leader' : 'follower',
      isReachable,
      lag: matchIndex === undefined ? null : Math.max(status.commitIndex - matchIndex, 0),
    })) satisfies RaftView['members']
    const isOutside = status.role === 'outside' || status.role === 'learner'
    const problem =
      status.problem ??
      (isOutside ? `"${this.name}" is not a voting member; see settee cluster list` : undefined) ??
      findMissingMajority(members) ??
      ''
    return { name: this.name, term: status.term, problem, members }
  }

  async addMember(name: string, address: string): Promise<void> {
    const set = [{ name, address, role: 'voter' as const }]
    await this.#group!.changeMembers({ set }, { timeoutMs: changeTimeoutMs })
  }

  /** Resolves with false if there is no such member, as after an interrupted command. */
  async removeMember(name: string): Promise<boolean> {
    await this.catchUp()
    const { members } = this.describe()
    const others = members.filter((member) => member.name !== name)
    if (others.length === members.length) return false
    if (name === this.name) throw refused(`"${name}" leads; run settee cluster step-down first`)
    const problem = findMissingMajority(others)
    if (problem !== undefined) throw refused(`without "${name}", ${problem}`)
    await this.#group!.changeMembers({ remove: [name] }, { timeoutMs: changeTimeoutMs })
    return true
  }
}

function findMissingMajority(members: RaftView['members']): string | undefined {
  const voters = members.filter(({ role }) => role !== 'learner')
  const missingNames = voters.flatMap(({ name, isReachable }) => (isReachable ? [] : name))
  if (missingNames.length * 2 < voters.length) return undefined
  return `a majority of the ${voters.length} members is needed, but ${missingNames.join(', ')} cannot be reached`
}

/** Raft's messages name the options of its API, which an operator knows as flags. */
function nameFlags(error: unknown): Error {
  if (!isSetteeError(error)) return error as Error
  error.message = rewordForOperator(error.message)
  return error
}

function rewordForOperator(message: string): string {
  return message
    .replace(/^the option members /, 'the list of members in --journal ')
    .replace('use changeMembers', 'use settee cluster add-member or remove-member')
    .replaceAll(/\b(join|replace): true/g, '--cluster.$1')
    .replace('another with `host`', 'another with --cluster.host')
    .replace(/use recoverCluster on another member/, 'restore a backup into new folders')
}

function forwardLog(current: () => Logger): Logger {
  return {
    debug: (...values) => current().debug(...values),
    info: (...values) => current().info(...values),
    warn: (message, ...values) =>
      current().warn(typeof message === 'string' ? rewordForOperator(message) : message, ...values),
    error: (...values) => current().error(...values),
    component: (name) => forwardLog(() => current().component(name)),
  }
}
