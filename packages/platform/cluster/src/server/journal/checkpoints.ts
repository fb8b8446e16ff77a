/** Decides when a leader takes a checkpoint, and writes it through an engine of its own. */
import type { MachineSource } from '@settee/journal/internal'
import { messageOf, type Clock, type Logger } from '@settee/kit/internal'
import { decodeCheckpoint, dropBefore, encodeCheckpoint } from '../../core/checkpoint.ts'
import { writeSnapshot, type Checkpoint, type Snapshot } from '../../core/checkpoint.ts'
import { CheckpointTurns } from '../../core/checkpoint-turns.ts'
import type { Batch, CheckpointEngine, Engine, Position } from '../../core/engine.ts'
import type { Member } from '../../core/member.ts'
import { fenceCheckpoints, type WriteFence } from '../../core/write-fence.ts'
import type { Stream } from './stream.ts'

/**
 * A request for snapshots of some streams, built from the last checkpoint and the batches since.
 */
export interface SnapshotJob {
  readonly from: Checkpoint
  readonly number: number
  readonly epoch: number
  readonly sources: ReadonlyMap<string, MachineSource>
}

export interface CheckpointOptions {
  readonly clock: Clock
  readonly log: Logger
  /** Opens an engine for the node's member, or one for a checkpoint or a backup. */
  readonly openEngine: (user: 'member' | 'checkpoint') => Promise<Engine>
  /** The minimum growth of the log between two checkpoints, in bytes. */
  readonly checkpointBytes: number
  /** The part of that growth after which the first checkpoint is taken. Default 1. */
  readonly firstCheckpointShare?: number
  /** Shared by the journals of a node. */
  readonly checkpointTurns?: CheckpointTurns
  /**
   * Builds and writes snapshots in a worker thread, because a leader that blocks its event loop
   * could lose the lease.
   */
  readonly buildInWorker?: (
    job: SnapshotJob,
    engine: CheckpointEngine,
    signal: AbortSignal,
  ) => Promise<readonly Snapshot[]>
}

/** The approximate overhead of a row. */
const rowBytes = 100
const retryMs = 10_000
const maxWorkerFailures = 3
/**
 * How many recent leaders a checkpoint lists. A node cannot detect a loss of commits if, while it
 * was down, the leader changed more often than this and two checkpoints were taken.
 */
const maxTerms = 32

export class Checkpoints {
  /**
   * Why the last checkpoint failed, if the attempt before it failed too. A single failure needs no
   * operator, because any restart or failover of the database can interrupt a checkpoint.
   */
  failure: string | undefined
  /** The first batch of each recent leader, up to the last batch that was counted. */
  terms: readonly Position[] = []
  /** A checkpoint is due, but waits until a state that it takes from memory is durable. */
  needsDurableState = false
  readonly #options: CheckpointOptions
  readonly #readFence: () => WriteFence
  readonly #stopController = new AbortController()
  readonly #turns: CheckpointTurns
  #needsTurn = false
  #currentText = ''
  #current = decodeCheckpoint('')
  #stateBytes = 0
  #grownBytes = 0
  /** The part of `#grownBytes` that the checkpoint in progress covers. */
  #coveredBytes = 0
  #failureCount = 0
  #needsRetry = false
  #retryAtMs = -Infinity
  #retriedAtMs = -Infinity
  /** Deletes the rows before the previous checkpoint. Defined until that has succeeded. */
  #drop: ((engine: CheckpointEngine) => Promise<void>) | undefined
  #engine: CheckpointEngine | undefined
  #work: Promise<void> | undefined

  constructor(options: CheckpointOptions, readFence: () => WriteFence) {
    this.#readFence = readFence
    this.#options = options
    this.#turns = options.checkpointTurns ?? new CheckpointTurns()
  }

  /** The approximate number of bytes that a node reads at its start. */
  get sizeBytes(): number {
    return this.#stateBytes + this.#grownBytes
  }

  count({ number, sum, bytes }: Batch, opensTerm: boolean): void {
    if (opensTerm) this.terms = [...this.terms, { number, sum }].slice(-maxTerms)
    this.#grownBytes += bytes.length + rowBytes
  }

  /**
   * Records the current checkpoint. A leader then deletes the rows that precede the previous
   * checkpoint.
   */
  note(text: string, isLeading: boolean): void {
    if (text === this.#currentText || this.#work !== undefined) return
    const previous = this.#current
    this.#currentText = text
    this.#current = decodeCheckpoint(text)
    this.#stateBytes = this.#current.snapshots.reduce((sum, one) => sum + one.sizeBytes, 0)
    if (!isLeading) this.#grownBytes = 0
    // A database that has lost commits may report an older checkpoint again.
    else if (previous.number < this.#current.number) {
      this.#grownBytes -= this.#coveredBytes
      this.#drop = async (engine) => {
        await dropBefore(engine, previous, text)
        this.#drop = undefined
        this.#onSuccess()
      }
      this.#run(this.#drop)
    }
  }

  /**
   * Even in an idle journal, takes a checkpoint that has waited for its turn, and repeats what has
   * failed, so that the failure ends with its cause.
   * @param writeBatch makes a checkpoint possible, whose parts need a batch number of their own.
   */
  retryIfDue(writeBatch: () => void): void {
    const nowMs = this.#options.clock.monotonic()
    if (this.#needsTurn && this.#turns.request(this, nowMs)) {
      this.#needsTurn = false
      writeBatch()
    }
    if (!this.#needsRetry || this.#work !== undefined) return
    if (nowMs < Math.max(this.#retryAtMs, this.#retriedAtMs + retryMs)) return
    this.#retriedAtMs = nowMs
    if (this.#drop === undefined) writeBatch()
    else this.#run(this.#drop)
  }

  /** To be called right after the streams have applied a batch. */
  takeIfDue(member: Member, epoch: number, streams: ReadonlyMap<string, Stream>): void {
    const { clock, checkpointBytes, firstCheckpointShare = 1 } = this.#options
    const share = this.#current.number === 0 ? firstCheckpointShare : 1
    this.needsDurableState = this.#needsTurn = false
    if (this.#grownBytes < Math.max(share * checkpointBytes, this.#stateBytes)) return
    const isBusy =
      this.#work !== undefined || (member.nextCheckpoint ?? member.checkpoint) !== this.#currentText
    if (isBusy || clock.monotonic() < this.#retryAtMs) return
    this.#needsTurn = !this.#turns.request(this, clock.monotonic())
    if (this.#needsTurn) return
    try {
      this.needsDurableState = streams
        .values()
        .some(({ owner }) => owner?.isAhead && !(this.#buildInWorker && owner.machine!.source))
      if (!this.needsDurableState) this.#takeCheckpoint(member, epoch, streams)
    } catch (error) {
      this.#onFailure(error)
    }
  }

  async stop(): Promise<void> {
    this.#stopController.abort()
    this.#engine?.close()
    await this.#work
    this.#releaseTurn()
  }

  #releaseTurn(): void {
    this.#turns.release(this, this.#options.clock.monotonic())
  }

  get #buildInWorker(): CheckpointOptions['buildInWorker'] {
    return this.#failureCount < maxWorkerFailures ? this.#options.buildInWorker : undefined
  }

  #takeCheckpoint(member: Member, epoch: number, streams: ReadonlyMap<string, Stream>): void {
    const [baseCheckpoint, publish, { number, sum }] = [
      this.#current,
      member.beginCheckpoint(),
      member.mark,
    ]
    const { terms } = this
    this.#turns.take(this, this.#options.clock.monotonic())
    this.#coveredBytes = this.#grownBytes
    const buildInWorker = this.#buildInWorker
    const snapshots = baseCheckpoint.snapshots.filter(
      ({ stream, index }) => streams.get(stream)!.durableIndex === index,
    )
    const sources = new Map<string, MachineSource>()
    const inlineSnapshots: { stream: string; index: number; bytes: Uint8Array }[] = []
    for (const [stream, { durableIndex: index, owner }] of streams) {
      if (index === 0 || snapshots.some((one) => one.stream === stream)) continue
      const machine = owner!.machine!
      if (buildInWorker && machine.source) sources.set(stream, machine.source)
      else inlineSnapshots.push({ stream, index, bytes: machine.snapshot() })
    }
    this.#run(async (engine) => {
      if (sources.size > 0) {
        snapshots.push(
          ...(await buildInWorker!(
            { from: baseCheckpoint, number, epoch, sources },
            engine,
            this.#stopController.signal,
          )),
        )
      }
      for (const { bytes, ...key } of inlineSnapshots) {
        snapshots.push(await writeSnapshot(engine, { ...key, number, epoch }, bytes))
      }
      // An archive that is stalled must not delay the checkpoints of other journals.
      this.#releaseTurn()
      // After a restart, no node can archive the records before the checkpoint any more.
      await Promise.all(
        Array.from(streams.values(), async ({ owner }) => owner?.beforeSnapshot?.()),
      )
      publish(encodeCheckpoint({ number, sum, snapshots, terms }))
      this.#failureCount = 0
      this.#onSuccess()
    })
  }

  #run(work: (engine: CheckpointEngine) => Promise<void>): void {
    const run = async (): Promise<void> => {
      this.#engine = fenceCheckpoints(await this.#options.openEngine('checkpoint'), this.#readFence)
      if (!this.#stopController.signal.aborted) await work(this.#engine)
    }
    this.#work = run()
      .catch((error: unknown) => this.#onFailure(error))
      .finally(() => {
        this.#engine?.close()
        this.#work = undefined
      })
  }

  #onSuccess(): void {
    this.#needsRetry = false
    this.failure = undefined
  }

  #onFailure(error: unknown): void {
    this.#releaseTurn()
    if (this.#stopController.signal.aborted) return
    const { clock, log } = this.#options
    this.#failureCount++
    this.#retryAtMs = clock.monotonic() + retryMs
    if (this.#needsRetry) this.failure = messageOf(error)
    this.#needsRetry = true
    log.warn(`the journal grows until a checkpoint succeeds: ${messageOf(error)}`)
  }
}
