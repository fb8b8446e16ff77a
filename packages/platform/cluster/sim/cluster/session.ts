/** One connection to a server: the network with its faults, and the statements that it carries. */
import type { Answer, Row, Session } from '../../src/server/database/dialect.ts'
import { DatabaseFailure } from '../../src/server/database/failure.ts'
import type { Clock } from '@settee/kit'
import type { NodeHost } from './node-host.ts'
import { putRow, removeRow, type Server, type Storage, type StorageWrite } from './storage.ts'
import { timeoutMs } from './world.ts'

type Reply<Result> = (outcome: Result | Error) => void

/** The process that has opened the session. */
export interface SessionOwner {
  readonly name: string
  readonly clock: Clock
  readonly host: NodeHost
  onWriteToOldPrimary(write: StorageWrite): void
}

/** The operating system gives up a connection that gets no answer. */
const resetAfterMs = timeoutMs + 1000

export class SimulatedSession implements Session {
  /** Set by `open`. */
  server!: Server
  isClosed = false
  readonly #owner: SessionOwner
  readonly #hostIndex: number
  /** The write of the open transaction. */
  #uncommitted: StorageWrite | undefined
  #pending: Reply<never> | undefined

  constructor(owner: SessionOwner, hostIndex: number) {
    this.#owner = owner
    this.#hostIndex = hostIndex
  }

  get serverId(): string {
    return this.server.id
  }

  async open(): Promise<void> {
    this.server = await this.#send<Server>(0.002, (reply) => {
      const found = this.#owner.host.databaseHosts.find(this.#hostIndex)
      if (found === 'standby') reply(new DatabaseFailure('standby', 'it is not a primary'))
      else if (found === 'down') reply(new Error('connection refused'))
      else if (found !== 'silent') reply(found)
    })
  }

  /**
   * A statement of the journal is `READ` with a function, or `WRITE` with a write and the id of its
   * node. The others are those of `row-user.ts`, and those that the real code adds to them.
   */
  query(text: string, [value, writer]: readonly unknown[] = []): Promise<Answer> {
    if (text === 'READ') return this.#read((storage) => [{ result: (value as Select)(storage) }])
    if (text === 'WRITE') return this.#write(value as StorageWrite, writer as string)
    if (text === 'SELECT rows') return this.#read(({ rows }) => [...rows].map((row) => ({ row })))
    if (text.includes('FROM settee_lease'))
      return this.#read((storage) => [{ ...storage.readLease(0), is_primary: true }])
    const write = this.#uncommitted
    this.#uncommitted = undefined
    if (text === 'INSERT') this.#uncommitted = putRow(value as number)
    if (text === 'DELETE') this.#uncommitted = removeRow(value as number)
    return text === 'COMMIT' ? this.#write(write!, this.#owner.name) : this.#read(() => [])
  }

  destroy(): void {
    this.isClosed = true
    this.#pending?.(new Error('it was closed'))
  }

  #read(select: (storage: Storage) => readonly Row[]): Promise<Answer> {
    return this.#run(0.002, (reply) => reply({ rows: select(this.server.storage), count: 0 }))
  }

  #write(write: StorageWrite, writer: string): Promise<Answer> {
    const { world, database } = this.#owner.host
    const risk = write.name === 'claim' ? 0.1 : write.locksLease ? 0.02 : 0.003
    return this.#run(risk, (reply) => {
      const answer: Reply<boolean> = (outcome) =>
        reply(outcome instanceof Error ? outcome : { rows: [], count: Number(outcome) })
      const isMatch = write.matches(this.server.storage)
      if (this.isClosed && isMatch) world.count('writes after their caller gave up')
      if (this.server === database.server) return database.write(write, writer, answer)
      if (!isMatch) return answer(false)
      this.#owner.onWriteToOldPrimary(write)
      answer(new Error('connection reset'))
    })
  }

  #run(risk: number, run: (reply: Reply<Answer>) => void): Promise<Answer> {
    return this.#send(risk, (reply) => {
      if (this.server.state === 'up') return run(reply)
      const delayMs = this.server.state === 'silent' ? resetAfterMs : 0
      this.#owner.host.world.queue.after(delayMs, () => reply(new Error('connection reset')))
    })
  }

  #send<Result>(risk: number, run: (reply: Reply<Result>) => void): Promise<Result> {
    const { clock, host, name } = this.#owner
    if (this.isClosed) return Promise.reject(new Error('it was closed'))
    host.world.check(this.#pending === undefined, 'one call at a time', name)
    return new Promise((resolve, reject) => {
      const settle: Reply<Result> = (outcome) => {
        if (this.#pending !== settle) return
        this.#pending = undefined
        if (outcome instanceof Error) reject(outcome)
        else resolve(outcome)
      }
      this.#pending = settle
      this.#transmit(
        risk,
        run,
        (outcome) => void clock.after(host.delayMs(), () => settle(outcome)),
      )
    })
  }

  #transmit<Result>(risk: number, run: (reply: Reply<Result>) => void, reply: Reply<Result>): void {
    const { host } = this.#owner
    const { world } = host
    const reset = (): void => reply(new Error('connection reset'))
    if (world.strikes('lost statements', risk)) {
      if (world.chance.happens(0.9)) return reset()
      host.disrupt(timeoutMs)
      return void world.queue.after(resetAfterMs, reset)
    }
    const isLate = world.strikes('late statements', risk)
    const lateMs = isLate ? world.chance.between(5, world.chance.pick([70, 70, 3000])) : 0
    if (isLate) reset()
    world.queue.after(host.delayMs() + lateMs, () =>
      run(world.strikes('lost answers', risk) ? reset : reply),
    )
  }
}

type Select = (storage: Storage) => unknown
