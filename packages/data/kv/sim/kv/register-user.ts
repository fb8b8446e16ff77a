/** Reads, writes and watches the registers through one client, and reports all that it sees. */
import type { RegisterInput, RegisterOutput } from '@settee/test-support/linearizability/registers'
import type { KvClient, KvEntry, KvPosition } from '../../src/types.ts'
import { codeOf, ignoreOutage, type ClientMachine } from './client-machine.ts'
import type { RegisterAuditor, WatchedRange } from './register-auditor.ts'
import { registerKeys, type KvWorld } from './world.ts'

const allRegisters = { start: 'a/r', end: 'x/s' }
const isRegister = (key: string): boolean => key.endsWith('/register')
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

/** A scan of several ranges also fails if a recovery happens between them. */
function ignoreGap(error: unknown): undefined {
  return /_(REVISION_GONE|WATCH_TOO_SLOW)$/.test(codeOf(error)) ? undefined : ignoreOutage(error)
}

export class RegisterUser {
  /** The newest value of each register that the watch, or the scan before it, has shown. */
  readonly watched: Map<string, string> = new Map()
  readonly #world: KvWorld
  readonly #machine: ClientMachine
  readonly #kv: KvClient
  readonly #auditor: RegisterAuditor
  readonly #lastRead = new Map<string, string>()
  #callCount = 0

  constructor(world: KvWorld, machine: ClientMachine, kv: KvClient, auditor: RegisterAuditor) {
    this.#world = world
    this.#machine = machine
    this.#kv = kv
    this.#auditor = auditor
  }

  async callOne(): Promise<void> {
    const { chance } = this.#world
    const key = chance.pick(registerKeys)
    if (chance.happens(0.4)) await this.read(key, chance.pick(['quorum', 'lease']))
    else await this.write(key, chance.happens(0.4) ? this.#lastRead.get(key) : undefined)
  }

  /** Resolves with whether it has succeeded. */
  async read(key: string, consistency: 'quorum' | 'lease'): Promise<boolean> {
    const start = this.#world.readTimeUs()
    try {
      this.#addRead(key, start, await this.#kv.get(key, { consistency }))
    } catch (error) {
      return ignoreOutage(error) ?? false
    }
    this.#world.count(`${consistency} reads`)
    return true
  }

  /** Resolves with the new value if it has certainly been written. */
  async write(key: string, expected?: string): Promise<string | undefined> {
    const [world, auditor] = [this.#world, this.#auditor]
    const value = `${this.#machine.name}:${++this.#callCount}`
    const input: RegisterInput =
      expected === undefined ? { type: 'write', key, value } : { type: 'cas', key, expected, value }
    const start = world.readTimeUs()
    try {
      const revision = await this.#send(key, value, expected, start)
      if (revision === undefined) {
        auditor.onRefused(value)
        return undefined
      }
      auditor.onSeen({ key, value, revision })
      this.#add(input, start, true, revision)
      world.count('writes')
      return value
    } catch (error) {
      const isUnknown = codeOf(error) === 'SETTEE_KV_OUTCOME_UNKNOWN'
      const operation = { client: this.#machine.name, input, start, response: undefined }
      if (isUnknown) auditor.addOperation(operation, undefined)
      else auditor.onRefused(value)
      world.count(isUnknown ? 'writes with an unknown outcome' : 'writes refused')
      return ignoreOutage(error)
    }
  }

  /** Keeps a copy of the registers, as a cache does: it scans, watches, and scans again if it must. */
  async keepWatching(): Promise<never> {
    for (;;) {
      const page = await this.#kv.scan(allRegisters).catch(ignoreGap)
      if (page !== undefined) {
        this.watched.clear()
        for (const { key, value } of page.entries) this.watched.set(key, textOf(value))
        await this.#follow(page.position).catch((error: unknown) => {
          ignoreGap(error)
          this.#world.count('watches that scanned again')
        })
      }
      await this.#machine.pause(100)
    }
  }

  async #follow(start: KvPosition): Promise<never> {
    const [world, auditor] = [this.#world, this.#auditor]
    const ranges: WatchedRange[] = [0, ...world.splitKeys].map((_, range) =>
      auditor.startWatch(range, start[range]!),
    )
    for (let stored = JSON.stringify(start); ; world.count('watches resumed')) {
      const after = JSON.parse(stored) as KvPosition
      for await (const change of await this.#kv.watch(allRegisters, { after })) {
        const { range, revision, events, position } = change
        auditor.onChange(ranges[range]!, revision)
        for (const watched of ranges) auditor.onPosition(watched, position[watched.range]!)
        for (const event of events) {
          if (event.type !== 'put' || !isRegister(event.key)) continue
          auditor.onSeen({ key: event.key, value: textOf(event.value), revision })
          this.watched.set(event.key, textOf(event.value))
        }
        world.count('changes watched')
        stored = JSON.stringify(position)
        if (!world.isCalm && world.chance.happens(0.04)) break
      }
      await this.#machine.pause(world.chance.pick([10, 1500]))
    }
  }

  /** Resolves with the revision, or with undefined if the key did not have the expected value. */
  async #send(key: string, value: string, expected: string | undefined, start: number) {
    if (expected === undefined) return this.#kv.put(key, value)
    const { succeeded, revision, entries } = await this.#kv.transaction({
      if: [{ key, value: expected }],
      do: [{ put: key, value }],
      else: [{ get: key }],
    })
    if (succeeded) return revision
    const found = this.#addRead(key, start, entries[0])
    this.#world.check(found !== expected, 'the history is linearizable', `${value} was refused`)
    return undefined
  }

  #addRead(key: string, start: number, entry: KvEntry | undefined): string | null {
    const value = entry === undefined ? null : textOf(entry.value)
    if (value !== null) {
      this.#lastRead.set(key, value)
      this.#auditor.onSeen({ key, value, revision: entry!.modifyRevision })
    }
    this.#add({ type: 'read', key }, start, value, entry?.modifyRevision)
    return value
  }

  #add(input: RegisterInput, start: number, output: RegisterOutput, revision?: number): void {
    const response = { end: this.#world.readTimeUs(), output }
    this.#auditor.addOperation({ client: this.#machine.name, input, start, response }, revision)
  }
}
