/** The replicated state machine of one key range. It reads no clock and does no I/O. */
import { refuseNewerVersion } from '@settee/kit/internal'
import type { StateMachine } from '@settee/raft/internal'
import { Commands, refuse } from './commands.ts'
import { badFormat } from '../errors.ts'
import { encode, inputOf, uint, type Input } from '../protocol/fields.ts'
import {
  callIdField,
  commandField,
  formatVersion,
  origins,
  serverCommandField,
  type CallId,
  type Command,
  type Reply,
  type ServerCommand,
} from '../protocol/messages.ts'
import { PendingSnapshot } from './pending-snapshot.ts'
import { Sessions } from './sessions.ts'
import { captureSnapshot, checkSnapshot, decodeSnapshot } from './snapshot.ts'
import { Store } from './store.ts'

const done: Reply = { type: 'number', value: 0 }
const unknownSession: Reply = { type: 'unknownSession' }

export function encodeServerCommand(command: ServerCommand): Uint8Array {
  return Buffer.concat([
    Uint8Array.of(formatVersion, origins.server),
    encode(serverCommandField, command),
  ])
}

export class KvMachine implements StateMachine<Uint8Array, Reply> {
  store: Store = new Store()
  sessions: Sessions = new Sessions()
  /** Undefined until the range has been configured. */
  commands: Commands | undefined
  readonly #onTick: (author: number) => void
  readonly #snapshots = new Set<PendingSnapshot>()

  constructor(onTick: (author: number) => void = () => {}) {
    this.#onTick = onTick
  }

  /** Throws for a newer version, because skipping the command would make this replica diverge. */
  apply(bytes: Uint8Array, index: number): Reply {
    const input = inputOf(bytes)
    refuseNewerVersion('a command of a key range', uint.read(input), formatVersion, badFormat)
    const { addedBytes } = this.store.history
    const reply =
      uint.read(input) === origins.server
        ? this.#applyServerCommand(serverCommandField.read(input), index)
        : this.#applyCall(input, index)
    const { store, commands } = this
    store.history.trim(commands?.config.limits.historyBytes ?? 0, store.revision)
    if (this.#snapshots.size > 0) this.#advanceSnapshots(store.history.addedBytes - addedBytes)
    return reply
  }

  snapshot(): Iterable<Uint8Array> {
    const { store, sessions } = this
    const chunks = captureSnapshot({ config: this.commands?.config, store, sessions })
    const snapshot = new PendingSnapshot(chunks)
    this.#advanceSnapshots(0)
    this.#snapshots.add(snapshot)
    return snapshot
  }

  /**
   * The heap has no room for two states, so it releases the old one first. An unreadable snapshot
   * is refused before that, and changes nothing.
   */
  restore(snapshot: Uint8Array): void {
    checkSnapshot(snapshot)
    this.store = new Store()
    this.sessions = new Sessions()
    this.commands = undefined
    this.#advanceSnapshots(Infinity)
    const { config, store, sessions } = decodeSnapshot(snapshot)
    this.store = store
    this.sessions = sessions
    this.commands = config && new Commands(store, config)
  }

  #advanceSnapshots(writtenBytes: number): void {
    for (const snapshot of this.#snapshots) {
      snapshot.onWritten(writtenBytes)
      if (!snapshot.holdsRecords) this.#snapshots.delete(snapshot)
    }
  }

  #applyServerCommand(command: ServerCommand, index: number): Reply {
    if (command.type === 'openSession') {
      const { nonce } = command
      this.sessions.add({ id: index, nonce, lastIndex: index, firstPending: 0, results: new Map() })
      return { type: 'number', value: index }
    }
    if (command.type === 'tick') {
      this.store.tick(command.clockMs)
      this.#onTick(command.author)
    } else {
      // The first configuration fixes the split keys. Later ones change only the limits.
      const first = this.commands?.config ?? command.config
      this.commands = new Commands(this.store, { ...first, limits: command.config.limits })
    }
    return done
  }

  #applyCall(input: Input, index: number): Reply {
    let call: CallId
    let command: Command
    try {
      call = callIdField.read(input)
      command = commandField.read(input)
    } catch {
      return refuse('SETTEE_KV_FORMAT', 'the command is malformed')
    }
    const session = this.sessions.find(call, index)
    if (session === undefined || this.commands === undefined) return unknownSession
    if (command.type === 'closeSession') {
      this.sessions.close(session)
      return done
    }
    const firstReply = session.results.get(call.serial)
    if (firstReply !== undefined) return firstReply
    const reply = this.commands.run(command)
    this.sessions.record(session, call.serial, reply)
    return reply
  }
}
