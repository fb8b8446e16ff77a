/** A node's disk: the simulated files, with delays and faults. */
import { createSimulatedFiles, type SimulatedFiles } from '@settee/journal/testing'
import type { World } from './world.ts'

/** What the disk needs from the process that uses it. */
export interface DiskUser {
  readonly name: string
  after(delayMs: number, callback: () => void): void
  /** Called before each change of the disk, which is a critical moment for a crash. */
  onDiskChange(): void
}

export class Disk {
  readonly files: SimulatedFiles
  fullUntilMs = 0
  slowUntilMs = 0
  failsNextFlush = false
  /** Whether an operation has failed since the process started. */
  hasFailed = false
  /** The files in which a bit was flipped. */
  readonly damaged = new Set<string>()
  readonly #world: World
  #repairCount = 0

  constructor(world: World, user: DiskUser) {
    const { chance } = world
    this.#world = world
    this.files = createSimulatedFiles(chance.random)
    this.files.tearsSectors = true
    this.files.wait = (operation) => {
      const usualMs = operation === 'sync' ? 4 : 0.5
      const maxMs = world.nowMs < this.slowUntilMs ? chance.pick([20, 100, 700]) : usualMs
      return new Promise<void>((resolve) => user.after(chance.between(0, maxMs), resolve))
    }
    const isCopyOnWrite = chance.happens(0.3)
    this.files.fault = (operation, file) => {
      if (operation === 'read' || operation === 'open') return undefined
      user.onDiskChange()
      if (operation === 'remove' && file.includes('segment-')) world.count('segments reclaimed')
      if (operation === 'sync' && this.failsNextFlush && !world.isCalm) {
        this.failsNextFlush = false
        this.hasFailed = true
        world.count('flushes that failed')
        world.note(`${user.name} fails to flush ${file}`)
        return Object.assign(new Error('EIO: i/o error'), { code: 'EIO', syscall: 'fsync' })
      }
      if (world.nowMs >= this.fullUntilMs) return undefined
      if (operation !== 'write' && operation !== 'create') return undefined
      if (operation === 'write' && !isCopyOnWrite && this.#isPreallocated(file)) return undefined
      this.hasFailed = true
      world.count('writes without space')
      return Object.assign(new Error('ENOSPC: no space left on device'), {
        code: 'ENOSPC',
        syscall: 'write',
      })
    }
  }

  /** The log and the snapshots can be repaired from peers, but the node's identity cannot. */
  get hasDamagedIdentity(): boolean {
    return [...this.damaged].some((name) => name.includes('identity'))
  }

  /** Counts a repair if the node has moved damaged files aside since the last call. */
  countRepairs(): void {
    const folders = new Set(this.files.names.flatMap((name) => /damaged-\d+/.exec(name) ?? []))
    if (folders.size > this.#repairCount) this.#world.count('repairs from peers')
    this.#repairCount = folders.size
  }

  losePower(): void {
    const { tornCount } = this.files
    this.files.restart()
    if (this.files.tornCount > tornCount) this.#world.count('torn writes')
  }

  /** Flips a bit in the written part of a file, and returns where. */
  flipBit(): string {
    const { chance } = this.#world
    const names = this.files.names.filter((name) => this.files.content(name).some(Boolean))
    if (names.length === 0) return 'no file'
    const name = chance.pick(names)
    const at = chance.integer(0, this.files.content(name).findLastIndex(Boolean))
    this.files.flipBit(name, at, chance.integer(0, 7))
    this.damaged.add(name)
    return `${name} at ${at}`
  }

  #isPreallocated(file: string): boolean {
    if (!file.endsWith('.log') || !this.files.names.includes(file)) return false
    return this.files.content(file).length >= this.#world.segmentBytes
  }
}
