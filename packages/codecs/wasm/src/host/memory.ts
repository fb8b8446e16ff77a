/** Reads and writes a module's memory, and checks every pointer and length that it passes. */
import type { WasmMemory } from '../engine.ts'
import { HostCallError, hostStatus } from './abi.ts'

/** Learns of everything that the host does to a module's memory. */
export interface MemoryRecorder {
  onAllocate(sizeBytes: number): void
  onWrite(memory: Buffer, start: number, sizeBytes: number): void
}

export class ModuleMemory {
  recorder: MemoryRecorder | undefined
  readonly #memory: WasmMemory
  readonly #allocate: (sizeBytes: number) => number
  #bytes: Buffer

  constructor(memory: WasmMemory, allocate: (sizeBytes: number) => number) {
    this.#memory = memory
    this.#allocate = allocate
    this.#bytes = Buffer.from(memory.buffer)
  }

  get sizeBytes(): number {
    return this.#memory.buffer.byteLength
  }

  /** Returns the bytes in place, for reading. They are valid only until the module runs again. */
  view(pointer: number, sizeBytes: number): Buffer {
    const start = pointer >>> 0
    return this.#check(start, sizeBytes >>> 0).subarray(start, start + (sizeBytes >>> 0))
  }

  /** Returns a copy. */
  readBytes(pointer: number, sizeBytes: number): Buffer {
    return Buffer.from(this.view(pointer, sizeBytes))
  }

  readText(pointer: number, sizeBytes: number, encoding: 'utf8' | 'latin1' = 'utf8'): string {
    const start = pointer >>> 0
    return this.#check(start, sizeBytes >>> 0).toString(encoding, start, start + (sizeBytes >>> 0))
  }

  readU32(pointer: number): number {
    return this.#check(pointer >>> 0, 4).readUInt32LE(pointer >>> 0)
  }

  writeU32(pointer: number, value: number): void {
    this.#check(pointer >>> 0, 4).writeUInt32LE(value, pointer >>> 0)
    this.recorder?.onWrite(this.#bytes, pointer >>> 0, 4)
  }

  writeU64(pointer: number, value: bigint): void {
    this.#check(pointer >>> 0, 8).writeBigUInt64LE(BigInt.asUintN(64, value), pointer >>> 0)
    this.recorder?.onWrite(this.#bytes, pointer >>> 0, 8)
  }

  /** Lets `fill` write the bytes in place. */
  write(pointer: number, sizeBytes: number, fill: (bytes: Buffer) => unknown): void {
    fill(this.view(pointer, sizeBytes))
    this.recorder?.onWrite(this.#bytes, pointer >>> 0, sizeBytes >>> 0)
  }

  /**
   * Copies the bytes into memory that the module allocates, and stores their address and size at
   * the two pointers. Returns the status OK, so that a host call can end with it.
   */
  returnBytes(bytes: Uint8Array, addressPointer: number, sizePointer: number): number {
    let address = 0
    if (bytes.length > 0) {
      this.recorder?.onAllocate(bytes.length)
      address = this.#allocate(bytes.length) >>> 0
      if (address === 0)
        throw new HostCallError(hostStatus.invalidMemoryAccess, 'the allocation has failed')
      this.#check(address, bytes.length).set(bytes, address)
      this.recorder?.onWrite(this.#bytes, address, bytes.length)
    }
    this.writeU32(addressPointer, address)
    this.writeU32(sizePointer, bytes.length)
    return hostStatus.ok
  }

  #check(start: number, sizeBytes: number): Buffer {
    // When the memory grows, the old view becomes empty.
    if (start + sizeBytes >= this.#bytes.length) this.#bytes = Buffer.from(this.#memory.buffer)
    if (start + sizeBytes <= this.#bytes.length) return this.#bytes
    const message = `${sizeBytes} bytes at address ${start} are outside of the module's memory`
    throw new HostCallError(hostStatus.invalidMemoryAccess, message)
  }
}
