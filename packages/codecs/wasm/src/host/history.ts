/**
 * Restores the state that an instance had before a callback trapped.
 *
 * A trap leaves the module's memory half changed, with the state of all its requests in it. A module
 * is deterministic, so a copy of its memory and globals, and a record of what it has received since,
 * are enough to rebuild that state in a new instance. During the replay the host calls have no
 * effect: they return what was recorded. Tables are not copied, because compilers never change them.
 */
import { assert } from '@settee/kit/internal'
import { globalPrefix, wasmPageBytes } from '../load.ts'
import type { MemoryRecorder } from './memory.ts'

export type ModuleExports = Record<string, unknown>
type ModuleFunction = (...values: number[]) => unknown
type Memory = { readonly buffer: ArrayBuffer; grow(pageCount: number): number }
type Global = { value: unknown }

const steps = { callback: 1, allocate: 2, write: 3, return: 4 }
/** The record may grow to a quarter of the memory, and at least to this size. */
const minRecordBytes = 256 * 1024
/** A replay may take 2 ms for each MiB of memory, which is ten times a copy, and at least this. */
const minReplayMs = 10

const memoryOf = (exports: ModuleExports): Memory => exports['memory'] as Memory

export class History implements MemoryRecorder {
  isReplaying = false
  #exports: ModuleExports
  #memory = new Uint8Array()
  #globals: [name: string, value: unknown][] = []
  readonly #callbacks: string[] = []
  #record = Buffer.allocUnsafeSlow(4096)
  /** Where the record is written, or during a replay read. */
  #position = 0
  /** The end of the last callback that has returned. */
  #committedBytes = 0
  #maxBytes = 0
  #remainingMs = 0
  #startMs = 0

  constructor(exports: ModuleExports) {
    this.#exports = exports
    this.#copyState()
  }

  begin(callback: string, values: readonly number[]): void {
    if (!this.#callbacks.includes(callback)) this.#callbacks.push(callback)
    this.#add(steps.callback, this.#callbacks.indexOf(callback))
    this.#add(steps.callback, values.length)
    for (const value of values) this.#add(steps.callback, value)
    this.#startMs = performance.now()
  }

  /** The callback has returned. */
  commit(): void {
    this.#committedBytes = this.#position
    this.#remainingMs -= performance.now() - this.#startMs
    if (this.#position > this.#maxBytes || this.#remainingMs < 0) this.#copyState()
  }

  onAllocate(sizeBytes: number): void {
    this.#add(steps.allocate, sizeBytes)
  }

  onWrite(memory: Buffer, start: number, sizeBytes: number): void {
    this.#add(steps.write, start)
    this.#add(steps.write, sizeBytes)
    const at = this.#reserve(sizeBytes)
    if (at >= 0) memory.copy(this.#record, at, start, start + sizeBytes)
  }

  onReturn(status: number): void {
    this.#add(steps.return, status)
  }

  /**
   * Gives a new instance the state after the last callback that has returned.
   * @throws if the module behaves differently this time.
   */
  restore(exports: ModuleExports): void {
    const memory = memoryOf((this.#exports = exports))
    memory.grow((this.#memory.length - memory.buffer.byteLength) / wasmPageBytes)
    new Uint8Array(memory.buffer).set(this.#memory)
    for (const [name, value] of this.#globals) {
      const global = exports[name] as Global
      // A constant cannot be assigned.
      if (!Object.is(global.value, value)) global.value = value
    }
    this.isReplaying = true
    for (this.#position = 0; this.#position < this.#committedBytes;) {
      const callback = this.#callbacks[this.#take(steps.callback)]!
      const length = this.#take(steps.callback)
      ;(exports[callback] as ModuleFunction)(
        ...Array.from({ length }, () => this.#take(steps.callback)),
      )
    }
    this.isReplaying = false
    if (this.#committedBytes > 0) this.#copyState()
  }

  /** Repeats the effects of the next host call on the module, and returns its status. */
  replayHostCall(allocate: (sizeBytes: number) => unknown): number {
    for (;;) {
      const step = this.#record[this.#position]
      if (step === steps.allocate) allocate(this.#take(step))
      else if (step === steps.write) {
        const [start, sizeBytes] = [this.#take(step) >>> 0, this.#take(step)]
        const target = new Uint8Array(memoryOf(this.#exports).buffer)
        this.#record.copy(target, start, this.#position, (this.#position += sizeBytes))
      } else return this.#take(steps.return)
    }
  }

  #copyState(): void {
    const memory = new Uint8Array(memoryOf(this.#exports).buffer)
    if (this.#memory.length === memory.length) this.#memory.set(memory)
    else this.#memory = memory.slice()
    this.#globals = Object.keys(this.#exports)
      .filter((name) => name.startsWith(globalPrefix))
      .map((name) => [name, (this.#exports[name] as Global).value])
    this.#position = this.#committedBytes = 0
    this.#maxBytes = Math.max(minRecordBytes, memory.length / 4)
    this.#remainingMs = Math.max(minReplayMs, memory.length / 2 ** 19)
  }

  #add(step: number, value: number): void {
    const at = this.#reserve(5)
    if (at < 0) return
    this.#record[at] = step
    this.#record.writeInt32LE(value | 0, at + 1)
  }

  #take(step: number): number {
    const at = this.#position
    assert(at < this.#committedBytes && this.#record[at] === step, 'the replay has diverged')
    this.#position += 5
    return this.#record.readInt32LE(at + 1)
  }

  /**
   * Returns -1 beyond the limit. Nothing is lost by that: if the callback returns, the state is
   * copied, and if it traps, its part of the record is not needed.
   */
  #reserve(sizeBytes: number): number {
    const at = this.#position
    const end = (this.#position += sizeBytes)
    if (end > this.#maxBytes) return -1
    if (end > this.#record.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(2 * end, this.#maxBytes))
      this.#record.copy(larger, 0, 0, at)
      this.#record = larger
    }
    return at
  }
}
