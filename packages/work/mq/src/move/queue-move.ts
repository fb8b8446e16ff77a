/**
 * Moves the messages of a running queue between the nodes' folders and the journal's database.
 *
 *     copy the sealed files ─► halt ─► copy the rest ─► record the new store ─► start over
 *
 * The record is the commit point, and nothing reads the target before it. A halted queue never
 * resumes: the node starts over, and the next leader opens the store that the journal names. So a
 * failure, a kill and a record in doubt need no further code.
 */
import path from 'node:path'
import type { AppContext, Cluster } from '@settee/boot/internal'
import { tablesOf } from '@settee/boot/internal/tables'
import { nodeFiles } from '@settee/journal/internal'
import { messageOf, runWithContext, type Timer } from '@settee/kit/internal'
import type { StoreName, StoreView } from '../api.ts'
import { channelOf, type StoreChoice } from '../database/store-choice.ts'
import { mqError } from '../errors.ts'
import { LogCopy, removeLog, type LogPlace } from './log-copy.ts'

/** What a move needs of the leader's queue. */
export interface MovedQueue {
  readonly choice: StoreChoice
  /** The message of an incident about damaged files. */
  readonly findDamage: () => string | undefined
  /** Disconnects the clients, and closes the log for good. */
  readonly halt: () => Promise<void>
  /** Records this node's folder as the only in-sync replica. */
  readonly claimFolder: () => Promise<void>
}

interface RestartableCluster extends Cluster {
  startOver(reason: string): void
}

/** After this time, a halted queue gives the move up, in ms. */
const maxHaltMs = 60_000

export class QueueMove {
  readonly #ctx: AppContext
  readonly #queue: MovedQueue
  readonly #stopping = new AbortController()
  #to: StoreName | undefined
  #copy: LogCopy | undefined
  #problem = ''
  #running: Promise<void> | undefined
  /** Defined from the halt on. */
  #haltTimer: Timer | undefined

  constructor(ctx: AppContext, queue: MovedQueue) {
    this.#ctx = ctx
    this.#queue = queue
  }

  get view(): Pick<StoreView, 'move' | 'problem'> {
    const progress = this.#copy?.progress ?? { copiedCount: 0, fileCount: 0 }
    const isHalted = this.#haltTimer !== undefined
    return {
      move: this.#to ? { to: this.#to, ...progress, isHalted } : null,
      problem: this.#problem,
    }
  }

  /**
   * Resolves with false if the messages are already there, or on their way.
   * @throws SETTEE_MQ_REFUSED.
   */
  async begin(to: StoreName): Promise<boolean> {
    if (this.#to === undefined) {
      if (this.#queue.choice.store === to) return false
      await this.#check(to)
    }
    if (this.#to === to) return false
    if (this.#to !== undefined) throw refuse(`a move to the ${this.#to} is running`)
    this.#to = to
    this.#problem = ''
    // The move outlives the request, and must not inherit its deadline.
    this.#running = runWithContext({}, () => this.#run(to))
    return true
  }

  /** Resolves when the move no longer writes. */
  async stop(): Promise<void> {
    this.#stopping.abort(mqError('SETTEE_MQ_CLOSED', 'the node has stopped, or no longer leads'))
    this.#haltTimer?.cancel()
    await this.#running
  }

  async #check(to: StoreName): Promise<void> {
    const { cluster } = this.#ctx
    const { choice, findDamage } = this.#queue
    if (cluster === undefined || tablesOf(this.#ctx) === undefined)
      throw refuse('the journal is not in PostgreSQL or MySQL; restore a backup into one first')
    const obstacle = findDamage()
    if (obstacle !== undefined) throw refuse(obstacle)
    const flags = to === 'folder' ? '--data and without --mq.store' : 'no --mq.store'
    if (!choice.allows(to))
      throw refuse(`first restart the node ${cluster.self.address} with ${flags}`)
    for (const peer of cluster.peers.filter(({ isReachable }) => isReachable)) {
      const socket = await cluster.connect(peer, channelOf(to)).catch((error: unknown) => {
        throw refuse(`the node ${peer.address} must run with ${flags} (${messageOf(error)})`)
      })
      socket.destroy()
    }
  }

  /** Never rejects. */
  async #run(to: StoreName): Promise<void> {
    const { log, clock, dataDir } = this.#ctx
    const { choice, halt, claimFolder } = this.#queue
    const { signal } = this.#stopping
    let target: LogPlace | undefined
    try {
      await choice.cleanedUp
      const database = await choice.openDatabase()
      const folder = { files: nodeFiles, dir: path.join(dataDir!, 'mq') }
      signal.throwIfAborted()
      // A restarted node may not see the last records yet, and must not put this folder aside.
      if (to === 'folder') await claimFolder()
      target = to === 'folder' ? folder : database
      this.#copy = new LogCopy(to === 'folder' ? database : folder, target, signal)
      await this.#copy.catchUp()
      await this.#check(to)
      signal.throwIfAborted()
      this.#haltTimer = clock.after(maxHaltMs, () =>
        this.#startOver(`the move of the messages has halted the queue for ${maxHaltMs} ms`),
      )
      await halt()
      await this.#copy.finish()
      signal.throwIfAborted()
      if (to === 'folder') await claimFolder()
      await database.files.choose(to === 'database')
      this.#startOver(`the messages have moved to the ${to}`)
    } catch (error) {
      this.#problem = messageOf(error)
      log.warn(`the move of the messages to the ${to} has stopped: ${this.#problem}`)
      if (this.#haltTimer !== undefined) return this.#startOver('the queue was halted for a move')
      if (target !== undefined && !signal.aborted) await removeLog(target).catch(log.warn)
      this.#to = this.#copy = undefined
    }
  }

  #startOver(reason: string): void {
    const cluster = this.#ctx.cluster as RestartableCluster
    if (!this.#stopping.signal.aborted) cluster.startOver(reason)
  }
}

function refuse(reason: string): Error {
  return mqError('SETTEE_MQ_REFUSED', `the messages cannot be moved: ${reason}`)
}
