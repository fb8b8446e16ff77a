/**
 * A simulated disk that implements {@link JournalFiles}. It can lose power at a chosen operation,
 * and then loses a random subset of the unflushed sectors. It can also simulate a killed process,
 * whose unflushed writes stay readable until a later power loss. It fails, shortens writes and
 * fills up on demand. The same seed loses the same sectors.
 *
 * In a power loss, each unsynced 512-byte sector survives or not independently, and so does each
 * directory change since the last `syncDir`. A `sync` covers only the writes through the same open
 * file. These guarantees are weaker than those of real disks and file systems.
 */
import path from 'node:path'
import { assert, type Random } from '@settee/kit/internal'
import type { JournalFile, JournalFiles } from './files.ts'
import { sectorBytes } from './sector-marks.ts'

/** An operation of the simulated disk, at which a test can inject a fault. */
export type DiskOperation = 'create' | 'open' | 'read' | 'write' | 'sync' | 'rename' | 'remove'

/** A disk in memory that can fail operations and lose power. */
export interface SimulatedFiles extends JournalFiles {
  /** Called before every operation. Return an error to fail it, or a number to shorten a write. */
  fault: ((operation: DiskOperation, file: string) => Error | number | undefined) | undefined
  /** The time that an operation takes. Default: a turn of the event loop. */
  wait: (operation: DiskOperation) => Promise<unknown>
  /**
   * Whether a power loss may also tear a sector of a segment, keeping only the first part of the
   * bytes that were written into it. Default false.
   */
  tearsSectors: boolean
  /** Sectors that were torn so far. */
  readonly tornCount: number
  /** Flips one bit of a file, both in its durable content and in the content that reads return. */
  flipBit(file: string, at: number, bit: number): void
  /** Cuts the power after `count` more operations. Later operations never settle. */
  cutPowerAfter(count: number): void
  /** Resolves when the power is cut. */
  readonly powerCut: Promise<void>
  /**
   * Restarts after a power loss, which loses unflushed data. Files that were opened before stay
   * unusable. With `kill` only the process has ended: all data stays readable, but unflushed data
   * is still not durable.
   */
  restart(kill?: 'kill'): void
  /** The live content of a file, which a test may inspect or damage. */
  content(file: string): Uint8Array
  readonly names: readonly string[]
}

interface Inode {
  content: Uint8Array
  durable: Uint8Array
  unsynced: WrittenSector[]
}

/** The bytes that one write put into one sector. */
interface WrittenSector {
  readonly at: number
  readonly bytes: Uint8Array
  readonly writer: JournalFile
}

/**
 * An atomic directory change: each `name` is linked to its inode, or removed if the inode is
 * undefined.
 */
type NameChange = readonly { readonly name: string; readonly inode: Inode | undefined }[]

/** Creates an empty simulated disk. `random` decides which writes a power loss discards. */
export function createSimulatedFiles(random: Random): SimulatedFiles {
  return new SimulatedDisk(random)
}

class SimulatedDisk implements SimulatedFiles {
  fault: SimulatedFiles['fault'] = undefined
  wait: SimulatedFiles['wait'] = () => new Promise(setImmediate)
  powerCut: Promise<void> = Promise.resolve()
  tearsSectors = false
  tornCount = 0
  readonly #random: Random
  #inodes = new Map<string, Inode>()
  #durableInodes = new Map<string, Inode>()
  #unsyncedNames: NameChange[] = []
  #operationsLeft = Infinity
  #onPowerCut: (() => void) | undefined
  /**
   * Counts restarts. An operation never settles if it began, or its file was opened, before the
   * last restart.
   */
  #generation = 0

  constructor(random: Random) {
    this.#random = random
  }

  get names(): readonly string[] {
    return [...this.#inodes.keys()]
  }

  content(file: string): Uint8Array {
    return this.#inode(file).content
  }

  flipBit(file: string, at: number, bit: number): void {
    const { content, durable } = this.#inode(file)
    if (durable[at] === content[at]) durable[at]! ^= 1 << bit
    content[at]! ^= 1 << bit
  }

  cutPowerAfter(count: number): void {
    this.#operationsLeft = count
    this.powerCut = new Promise((resolve) => (this.#onPowerCut = resolve))
  }

  restart(kill?: 'kill'): void {
    this.#generation++
    this.#operationsLeft = Infinity
    if (kill !== undefined) return
    // Either everything is lost, everything is kept, or each change is decided independently.
    const survivalRate = this.#random.below(3) / 2
    for (const change of this.#unsyncedNames) {
      if (this.#random.float() < survivalRate) applyChange(this.#durableInodes, change)
    }
    this.#unsyncedNames = []
    this.#inodes = new Map(this.#durableInodes)
    for (const [name, inode] of this.#inodes) {
      if (this.tearsSectors && name.endsWith('.log')) this.#tear(inode, survivalRate)
      else loseUnsynced(inode, survivalRate, this.#random)
    }
  }

  async makeDir(): Promise<void> {}

  lockDir(): Promise<() => Promise<void>> {
    return Promise.resolve(() => Promise.resolve())
  }

  list(dir: string): Promise<string[]> {
    const names = this.names.filter((name) => path.dirname(name) === dir)
    return Promise.resolve(names.map((name) => path.basename(name)))
  }

  async create(file: string): Promise<JournalFile> {
    await this.operate('create', file)
    const inode: Inode = { content: new Uint8Array(0), durable: new Uint8Array(0), unsynced: [] }
    this.#changeNames([{ name: file, inode }])
    return this.#createHandle(file, inode)
  }

  async open(file: string): Promise<JournalFile> {
    await this.operate('open', file)
    return this.#createHandle(file, this.#inode(file))
  }

  async rename(from: string, to: string): Promise<void> {
    await this.operate('rename', from)
    const inode = this.#inode(from)
    this.#changeNames([
      { name: from, inode: undefined },
      { name: to, inode },
    ])
  }

  async remove(file: string): Promise<void> {
    await this.operate('remove', file)
    this.#changeNames([{ name: file, inode: undefined }])
  }

  async syncDir(dir: string): Promise<void> {
    await this.operate('sync', dir)
    for (const change of this.#unsyncedNames) applyChange(this.#durableInodes, change)
    this.#unsyncedNames = []
  }

  /**
   * Simulates one operation. Returns the number of bytes to which a write is shortened, if any.
   * @param generation that in which the file was opened, for an operation on an open file.
   */
  async operate(
    operation: DiskOperation,
    file: string,
    generation: number = this.#generation,
  ): Promise<number | undefined> {
    await this.wait(operation)
    if (generation !== this.#generation) return new Promise(() => undefined)
    if (this.#operationsLeft-- <= 0) {
      this.#onPowerCut?.()
      return new Promise(() => undefined)
    }
    const fault = this.fault?.(operation, file)
    if (fault instanceof Error) throw fault
    return fault
  }

  /** For each written sector, keeps none of its new bytes, a prefix of them, or all of them. */
  #tear(inode: Inode, survivalRate: number): void {
    const random = this.#random
    for (const start of new Set(inode.unsynced.map(({ at }) => sectorOf(at)))) {
      const written = inode.content.subarray(start, start + sectorBytes)
      let length = random.float() < survivalRate ? written.length : 0
      const changedOffsets = [...written.keys()].filter(
        (i) => written[i] !== inode.durable[start + i],
      )
      // Lose at least two changed bytes, because recovery treats a write that lacks only one bit as
      // damage by a flipped bit.
      if (changedOffsets.length > 2 && random.below(3) === 0) {
        length = changedOffsets[1 + random.below(changedOffsets.length - 2)]!
        this.tornCount++
      }
      inode.durable = patch(inode.durable, start, written.subarray(0, length))
    }
    inode.unsynced = []
    inode.content = inode.durable.slice()
  }

  #inode(file: string): Inode {
    const inode = this.#inodes.get(file)
    assert(inode !== undefined, `there is no file ${file}`)
    return inode
  }

  #changeNames(change: NameChange): void {
    applyChange(this.#inodes, change)
    this.#unsyncedNames.push(change)
  }

  #createHandle(file: string, inode: Inode): JournalFile {
    const generation = this.#generation
    const operate = (operation: DiskOperation) => this.operate(operation, file, generation)
    const handle: JournalFile = {
      sizeBytes: inode.content.length,
      async read(into, at) {
        await operate('read')
        const bytes = inode.content.subarray(at, at + into.length)
        into.set(bytes)
        return bytes.length
      },
      async write(bytes, at) {
        const copy = new Uint8Array(bytes)
        const count = (await operate('write')) ?? copy.length
        inode.content = patch(inode.content, at, copy.subarray(0, count))
        for (let start = at; start < at + count; start = sectorOf(start) + sectorBytes) {
          const end = Math.min(at + count, sectorOf(start) + sectorBytes)
          const written = copy.subarray(start - at, end - at)
          inode.unsynced.push({ at: start, bytes: written, writer: handle })
        }
        return count
      },
      async sync() {
        const sectors = new Set<number>()
        for (const { at, writer } of inode.unsynced) {
          if (writer === handle) sectors.add(sectorOf(at))
        }
        await operate('sync')
        // Start with the last sector, so that the durable buffer grows only once.
        for (const start of [...sectors].toSorted((a, b) => b - a)) {
          const bytes = inode.content.subarray(start, start + sectorBytes)
          inode.durable = patch(inode.durable, start, bytes)
        }
        inode.unsynced = inode.unsynced.filter(({ at }) => !sectors.has(sectorOf(at)))
      },
      close: () => Promise.resolve(),
    }
    return handle
  }
}

/** Start of the sector that `at` lies in. */
function sectorOf(at: number): number {
  return at - (at % sectorBytes)
}

function applyChange(inodes: Map<string, Inode>, change: NameChange): void {
  for (const { name, inode } of change) {
    if (inode === undefined) inodes.delete(name)
    else inodes.set(name, inode)
  }
}

/** Returns the content with `bytes` written at `at`, extended if necessary. */
function patch(content: Uint8Array, at: number, bytes: Uint8Array): Uint8Array {
  const end = at + bytes.length
  const patched = end <= content.length ? content : new Uint8Array(end)
  if (patched !== content) patched.set(content)
  patched.set(bytes, at)
  return patched
}

function loseUnsynced(inode: Inode, survivalRate: number, random: Random): void {
  for (const { at, bytes } of inode.unsynced) {
    if (random.float() < survivalRate) inode.durable = patch(inode.durable, at, bytes)
  }
  inode.unsynced = []
  inode.content = inode.durable.slice()
}
