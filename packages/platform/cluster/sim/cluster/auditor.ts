/**
 * Checks the invariants against the database's own log and against what nodes apply and answer. The
 * state of a stream is a hash of all its commands, so one number shows whether a node has applied
 * the right ones.
 */
import { hash53 } from '@settee/kit'
import { ByteReader } from '@settee/wire/internal'
import { decodeCheckpoint } from '../../src/core/checkpoint.ts'
import { takeoverAddress } from '../../src/core/succession.ts'
import { decodeRecords } from '../../src/protocol/batch.ts'
import { RowAuditor } from './row-auditor.ts'
import { stepRows } from './row-commands.ts'
import type { Storage, StorageWrite as Write } from './storage.ts'
import { leaseMs, streams, type World } from './world.ts'

/** What the auditor reads of a node. */
interface AuditedNode {
  readonly id: string
  readonly isLeading: boolean
  readonly journal: { readonly epoch: number; readonly isCurrent: boolean }
  readonly hashes: Readonly<Record<string, number>>
  readonly host: { readonly disruptedUntilMs: number }
}

interface Entry {
  readonly number: number
  readonly writer: string
  readonly epoch: number
  /** The hash of each stream after this batch. */
  readonly states: Readonly<Record<string, { readonly hash: number; readonly index: number }>>
  /** The rows that have a reference after this batch. */
  rows: ReadonlySet<number>
  isDurable: boolean
  lostAtMs?: number
}

export function stepHash(hash: number, command: number, index: number): number {
  return hash53(`${hash} ${command} ${index}`)
}

export class Auditor {
  /** All nodes that have led, in the order of their terms. */
  readonly leaders: AuditedNode[] = []
  /** The nodes that may take over, because their process had never led. */
  readonly newcomers = new Set<string>()
  readonly rows: RowAuditor
  checkpointCount = 0
  /**
   * Until this time, a wrong suspicion or a reported loss may let two nodes think that they lead.
   */
  guessedUntilMs = 0
  readonly #world: World
  readonly #log: Entry[]
  readonly #entries = new Map<Write, Entry>()
  readonly #byHash = new Map<number, Entry>()
  readonly #acknowledged = new Set<number>()
  readonly #claims = new Map<string, number>()
  #claimCount = 0
  #checkpoint = ''
  #hasLostBatch = false
  #hasLostLease = false
  #reportedAtMs = -1

  constructor(world: World) {
    this.#world = world
    this.rows = new RowAuditor(world)
    const states = Object.fromEntries(streams.map((name) => [name, { hash: 0, index: 0 }]))
    this.#log = [{ number: 0, writer: '', epoch: 0, states, rows: new Set(), isDurable: true }]
  }

  onLogged(write: Write, writer: string, { lease }: Storage): void {
    const [world, { name, batch }, { epoch }] = [this.#world, write, lease]
    if (name !== 'beat')
      world.note(`${writer}: ${name} ${batch?.number ?? write.row ?? ''} in epoch ${epoch}`)
    if (name === 'claim') this.#onClaim(writer, lease)
    // A run is too short for the note of an idle process.
    if (name === 'setAddress')
      world.check(this.newcomers.has(writer), 'only a new process asks', writer)
    if (name === 'reportLoss')
      this.guessedUntilMs = Math.max(this.guessedUntilMs, world.nowMs + leaseMs)
    if (name === 'acceptLoss') this.onLossReported('losses accepted')
    if (batch === undefined) return
    const before = this.#log.at(-1)!
    const isAlone = lease.leader === writer && (before.epoch < epoch || before.writer === writer)
    world.check(isAlone, 'one writer for each epoch', `${writer} writes in epoch ${epoch}`)
    const states = { ...before.states }
    const entry = {
      number: batch.number,
      writer,
      epoch,
      states,
      rows: before.rows,
      isDurable: false,
    }
    decodeRecords(batch.bytes, (stream, record) => {
      const index = states[stream]!.index + 1
      const command = new ByteReader(record).u32()
      const hash = stepHash(states[stream]!.hash, command, index)
      entry.rows = stepRows(entry.rows, command)
      states[stream] = { hash, index }
      this.#byHash.set(hash, entry)
    })
    this.#log.push(entry)
    this.#entries.set(write, entry)
  }

  #onClaim(claimant: string, { leader: holder, address }: Storage['lease']): void {
    const world = this.#world
    if (claimant === holder) return world.count('epochs taken in doubt')
    this.#claims.set(claimant, ++this.#claimCount)
    const leader = this.leaders.find(({ id }) => id === holder)
    if (!leader?.isLeading) return
    world.count('takeovers from a live leader')
    if (this.newcomers.has(claimant) && address !== takeoverAddress) {
      this.guessedUntilMs = Math.max(this.guessedUntilMs, world.nowMs + leaseMs)
      return world.count('takeovers after an unanswered request')
    }
    const disruptedMs = Math.max(world.disruptedUntilMs, leader.host.disruptedUntilMs)
    world.check(world.nowMs < disruptedMs + leaseMs, 'a healthy leader stays', holder)
  }

  /** Applies only if this database's settings guarantee durability. */
  onDurable(write: Write): void {
    const entry = this.#entries.get(write)
    if (entry !== undefined) entry.isDurable = true
  }

  onLost(write: Write): void {
    const entry = this.#entries.get(write)
    this.rows.onLost(write)
    this.#hasLostLease ||= write.name === 'claim' && !this.#world.isSynchronous
    if (entry === undefined) return
    this.#world.count(entry.isDurable ? 'batches lost, confirmed' : 'batches lost, in doubt')
    this.#hasLostBatch ||= entry.isDurable
    entry.lostAtMs = this.#world.nowMs
    this.#log.splice(entry.number)
  }

  onCommit({ name }: Write, tables: Storage): void {
    if (name === 'append' || name === 'removeRow') this.checkRows(tables)
    const { checkpoint } = tables.lease
    if (checkpoint !== this.#checkpoint) {
      this.checkpointCount++
      this.#world.count('checkpoints')
    } else if (!name.startsWith('drop')) return
    this.#checkpoint = checkpoint
    const { number, sum, snapshots } = decodeCheckpoint(checkpoint)
    const isWhole =
      tables.batch(number)?.sum === sum && snapshots.every((one) => tables.part(one, 0))
    this.#world.check(isWhole, 'the checkpoint is complete', `that of batch ${number}`)
  }

  checkRows(primary: Storage): void {
    this.rows.check(this.#log.at(-1)!.rows, primary)
  }

  onState({ id, journal }: AuditedNode, hash: number): void {
    if (journal.epoch > 0) return
    const isDurable = this.#byHash.get(hash)?.isDurable === true
    this.#world.check(isDurable, 'followers show only what is durable', id)
  }

  onAcknowledged(node: AuditedNode, hash: number): void {
    this.#world.count('acknowledged')
    this.#acknowledged.add(hash)
    const isDurable = this.#byHash.get(hash)?.isDurable === true
    this.#world.check(isDurable, 'nothing acknowledged is lost', `${node.id} answers too soon`)
  }

  onLossReported(what: string): void {
    this.#world.count(what)
    this.#world.check(this.#hasLostBatch, 'no false alarm', 'no confirmed batch was lost')
    this.#reportedAtMs = this.#world.nowMs
  }

  /** Returns the check for the result of a `confirm` that is requested now. */
  onConfirm({ id }: AuditedNode): (error?: Error) => void {
    const isReplaced = this.leaders.some((one) => this.#claims.get(one.id)! > this.#claims.get(id)!)
    if (isReplaced) this.#world.count('confirms sent to a replaced leader')
    return (error) => {
      if (error !== undefined || this.#hasLostLease) return
      this.#world.count('confirms')
      this.#world.check(!isReplaced, 'a replaced leader confirms nothing', id)
    }
  }

  checkLeases(): void {
    const current = this.leaders.filter((one) => one.isLeading && one.journal.isCurrent)
    if (current.length < 2) return
    const isExcused = this.#hasLostLease || this.#world.nowMs < this.guessedUntilMs
    this.#world.check(
      isExcused,
      'at most one leader is current',
      current.map(({ id }) => id).join(' and '),
    )
  }

  hasAll({ hashes }: AuditedNode): boolean {
    const { states } = this.#log.at(-1)!
    return streams.every((name) => hashes[name] === states[name]!.hash)
  }

  checkLosses(): void {
    const world = this.#world
    for (const hash of this.#acknowledged) {
      const { number, lostAtMs } = this.#byHash.get(hash)!
      if (lostAtMs === undefined) continue
      world.check(!world.isSynchronous, 'nothing acknowledged is lost', `batch ${number}`)
      world.count('acknowledged, lost and reported')
      world.check(this.#reportedAtMs >= lostAtMs, 'a loss is reported', `batch ${number}`)
    }
  }
}
