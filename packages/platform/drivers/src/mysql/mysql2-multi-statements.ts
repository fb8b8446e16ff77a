/**
 * Lets the server accept several statements in one text, through COM_SET_OPTION. An application
 * that has not enabled `multipleStatements` keeps that protection against SQL injection: the option
 * is turned off again before any other text that could hold a second statement.
 */
import {
  isQuery,
  resetsSession,
  type Mysql2Command,
  type Mysql2Connection,
  type QueryFactory,
} from './mysql2-driver.ts'
import { setOptionClassOf } from './mysql2-own-query.ts'
import { mayHaveSecondStatement, type MultiStatements } from './statement-batcher.ts'

const multiStatementsFlag = 0x10000
/** Each change costs a round trip, so the option then stays off for this many batches. */
const pausedBatches = 32

interface Link {
  readonly connection: Mysql2Connection
  readonly send: (command: Mysql2Command) => void
  readonly watch: (work: Promise<boolean>) => Promise<boolean>
  readonly run: MultiStatements['run']
}

export class Mysql2MultiStatements implements MultiStatements {
  isOn: boolean
  readonly run: MultiStatements['run']
  readonly #link: Link
  readonly #isAlwaysOn: boolean
  #remainingPause = 0

  constructor(link: Link) {
    this.#link = link
    this.run = link.run
    this.#isAlwaysOn = ((link.connection.config.clientFlags ?? 0) & multiStatementsFlag) !== 0
    // With compression, the driver prints a warning for the packets of each further result.
    const { compress } = link.connection.config
    this.isOn = this.#isAlwaysOn && !compress
    if (compress) this.#remainingPause = Infinity
  }

  get receivedBytes(): number {
    return this.#link.connection.stream.bytesRead ?? 0
  }

  get isPaused(): boolean {
    return this.#link.connection._paused === true
  }

  async turnOn(): Promise<void> {
    if (this.#remainingPause-- > 0) return
    this.isOn = await this.#link.watch(new Promise((resolve) => this.#set(true, resolve)))
    if (!this.isOn) this.#remainingPause = Infinity
  }

  /** Call it before every command except a batch. The driver keeps the commands in order. */
  guard(command: Mysql2Command): void {
    if (!this.isOn || this.#isAlwaysOn) return
    if (!(isQuery(command) ? mayHaveSecondStatement(command.sql) : resetsSession(command))) return
    this.isOn = false
    this.#remainingPause = pausedBatches
    this.#set(false, (isDone) => {
      if (!isDone) this.#link.connection.destroy()
    })
  }

  #set(isOn: boolean, onEnd: (isDone: boolean) => void): void {
    const { connection, send } = this.#link
    const SetOption = setOptionClassOf(connection.constructor as unknown as QueryFactory)
    send(new SetOption(isOn, onEnd))
  }
}
