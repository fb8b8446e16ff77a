/** Decides whether the queue is in folders or in the database. The journal has the last word. */
import { readdir } from 'node:fs/promises'
import path from 'node:path'
import type { AppContext } from '@settee/boot/internal'
import { tablesOf } from '@settee/boot/internal/tables'
import { parseSegmentName, type Replica } from '@settee/journal/internal'
import type { StoreName, StoreView } from '../api.ts'
import { badOption } from '../errors.ts'
import { logAcceptedLoss, lostFolderError, mayAbandon } from '../lost-folder.ts'
import type { InSyncSetMachine } from '../replication/in-sync-set-machine.ts'
import type { DatabaseQueue } from './database-queue.ts'
import { FileMachine, fileStream, type FileCommand } from './file-machine.ts'

/**
 * A node serves this channel if it can run with the messages in that store.
 * @format
 */
export function channelOf(store: StoreName): string {
  return `mq-store-${store}`
}

export class StoreChoice {
  readonly machine = new FileMachine()
  /** Defined on a leader that has opened the database. */
  database: DatabaseQueue | undefined
  readonly #ctx: AppContext
  readonly #setting: string
  readonly #folders: InSyncSetMachine
  readonly #replica: Replica<FileCommand, void> | undefined
  #cleanedUp: Promise<void> = Promise.resolve()

  /**
   * Call it while the module is created.
   * @param setting the value of `--mq.store`.
   * @throws SETTEE_MQ_BAD_OPTION.
   */
  constructor(ctx: AppContext, setting: string, folders: InSyncSetMachine) {
    this.#ctx = ctx
    this.#setting = setting
    this.#folders = folders
    if (ctx.cluster !== undefined && tablesOf(ctx) !== undefined)
      this.#replica = ctx.replicate(this.machine, {
        stream: fileStream,
        onFollow: () => this.database?.end(),
      })
    else if (setting === 'database')
      throw badOption('--mq.store database needs a journal in PostgreSQL or MySQL')
  }

  get isDatabase(): boolean {
    return this.machine.isInUse || this.#setting === 'database'
  }

  get store(): StoreView['store'] {
    if (this.isDatabase) return 'database'
    return this.#ctx.dataDir === null ? 'memory' : 'folder'
  }

  /** The database or this node's folder; undefined for a queue in memory. */
  get place(): string | undefined {
    const { cluster, dataDir } = this.#ctx
    if (this.isDatabase) return cluster!.database
    return dataDir === null ? undefined : path.resolve(dataDir, 'mq')
  }

  /** Resolves when nothing works on the files of the unused store any more. Never rejects. */
  get cleanedUp(): Promise<void> {
    return this.#cleanedUp
  }

  /** Whether this node would start with the messages in `store`. */
  allows(store: StoreName): boolean {
    const hasPlace = store === 'database' || this.#ctx.dataDir !== null
    return hasPlace && (this.#setting || store) === store
  }

  /** Call it on each node of a cluster, when the journal has been read. Rejects like `check`. */
  async open(): Promise<void> {
    await this.check()
    for (const store of ['folder', 'database'] as const)
      if (this.allows(store)) this.#ctx.cluster!.serve(channelOf(store), (one) => one.resume())
    this.#folders.onApplied = () => this.#retireFolder()
    this.#retireFolder()
  }

  /**
   * Call it when the journal has been read.
   * @throws SETTEE_MQ_BAD_OPTION or SETTEE_BOOT_FORGOTTEN_STATE if the settings would hide the
   *   stored messages.
   */
  async check(): Promise<void> {
    if (this.#setting === 'folder' && this.machine.isInUse)
      throw badOption("the messages are in the journal's database; remove --mq.store folder")
    if (this.store === 'folder' || this.#ctx.cluster === undefined) return
    const hasLog = !this.machine.isInUse && (await this.#hasLog())
    if (this.machine.isInUse) return
    if (hasLog)
      throw badOption(
        '--mq.store is database, but the messages are in a folder; start without that option, and ' +
          'run `settee mq move --to database`',
      )
    const { recorded } = this.#folders
    if (recorded !== undefined && !mayAbandon(this.#ctx, recorded, false))
      throw lostFolderError(this.#ctx, recorded, false)
  }

  /** Only for the leader. */
  async openDatabase(): Promise<DatabaseQueue> {
    const { openDatabaseQueue } = await import('./database-queue.ts')
    const propose = (command: FileCommand) => this.#replica!.proposeAsync(command)
    this.database ??= await openDatabaseQueue(this.#ctx, { machine: this.machine, propose })
    return this.database
  }

  /** Only for the leader, after `check`: starts an empty queue in the database. */
  async chooseDatabase(): Promise<void> {
    if (this.#folders.recorded !== undefined) logAcceptedLoss(this.#ctx, this.#folders.recorded)
    await this.#removeDatabaseLog()
    await (await this.openDatabase()).files.choose(true)
  }

  /** Only for a leader that serves from its folder: removes what a move has left in the database. */
  cleanUpDatabase(): void {
    this.#cleanUp(() => this.#removeDatabaseLog())
  }

  async #removeDatabaseLog(): Promise<void> {
    if (this.machine.files.size === 0) return
    const { removeLog } = await import('../move/log-copy.ts')
    await removeLog(await this.openDatabase())
  }

  /** While the in-sync set has a member, a move to the folder may be about to commit. */
  #retireFolder(): void {
    if (!this.machine.isInUse || this.#folders.recorded?.members.length !== 0) return
    this.#cleanUp(async () => {
      if (await this.#hasLog())
        await (await import('../move/old-folder.ts')).retireFolder(this.#ctx)
    })
  }

  #cleanUp(work: () => Promise<void>): void {
    this.#cleanedUp = this.#cleanedUp.then(work).catch(this.#ctx.log.warn)
  }

  async #hasLog(): Promise<boolean> {
    const { dataDir } = this.#ctx
    if (dataDir === null || !(await readdir(dataDir)).includes('mq')) return false
    return (await readdir(path.join(dataDir, 'mq'))).some((name) => parseSegmentName(name))
  }
}
