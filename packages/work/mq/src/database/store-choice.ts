/** Decides whether the queue is in folders or in the database. The journal has the last word. */
import { readdir } from 'node:fs/promises'
import path from 'node:path'
import type { AppContext } from '@settee/boot/internal'
import { tablesOf } from '@settee/boot/internal/tables'
import { parseSegmentName, type Replica } from '@settee/journal/internal'
import { badOption } from '../errors.ts'
import type { InSyncSetMachine } from '../replication/in-sync-set-machine.ts'
import type { DatabaseQueue } from './database-queue.ts'
import { FileMachine, fileStream, type FileCommand } from './file-machine.ts'

export class StoreChoice {
  readonly machine = new FileMachine()
  /** Defined on a leader that has opened the database. */
  database: DatabaseQueue | undefined
  readonly #ctx: AppContext
  readonly #setting: string
  readonly #folders: InSyncSetMachine
  readonly #replica: Replica<FileCommand, void> | undefined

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
      this.#replica = ctx.replicate(this.machine, { stream: fileStream })
    else if (setting === 'database')
      throw badOption('--mq.store database needs a journal in PostgreSQL or MySQL')
  }

  get isDatabase(): boolean {
    return this.machine.isInUse || this.#setting === 'database'
  }

  /**
   * Call it when the journal has been read.
   * @throws SETTEE_MQ_BAD_OPTION if the setting would hide the stored messages.
   */
  async check(): Promise<void> {
    if (this.#setting === 'folder' && this.machine.isInUse)
      throw badOption("the messages are in the journal's database; remove --mq.store folder")
    if (this.#setting !== 'database' || !(await this.#hasFolders()) || this.machine.isInUse) return
    throw badOption(
      '--mq.store is database, but the messages are in a folder; start without that option, and ' +
        'run `settee mq move --to database`',
    )
  }

  /** Only for the leader. */
  async openDatabase(): Promise<DatabaseQueue> {
    const { openDatabaseQueue } = await import('./database-queue.ts')
    const propose = (command: FileCommand) => this.#replica!.proposeAsync(command)
    this.database ??= await openDatabaseQueue(this.#ctx, { machine: this.machine, propose })
    return this.database
  }

  async #hasFolders(): Promise<boolean> {
    const { dataDir } = this.#ctx
    if (this.#folders.recorded !== undefined) return true
    if (dataDir === null || !(await readdir(dataDir)).includes('mq')) return false
    return (await readdir(path.join(dataDir, 'mq'))).some((name) => parseSegmentName(name))
  }
}
