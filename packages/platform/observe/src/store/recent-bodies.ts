/**
 * A write-ahead log of raw OTLP requests. Traces are buffered in memory until they are complete,
 * and a crash must not lose requests that were already acknowledged. Two files alternate, each
 * covering the longest time that a trace can be buffered.
 *
 *     u8 kind   u32 length   body        not flushed, so a power failure may lose it
 */
import { closeSync, openSync, readFileSync, renameSync, rmSync, writevSync } from 'node:fs'
import { join } from 'node:path'
import { refuseNewerMarker } from '@settee/kit/internal'
import { maxRecentBytes } from './disk-shares.ts'

export interface RecentBody {
  /** Selects the server's decoder. */
  readonly kind: number
  readonly bytes: Buffer
}

export interface RecentBodiesOptions {
  readonly dir: string
  /** The longest time that a trace is buffered in memory. */
  readonly maxWaitMs: number
  /**
   * The approximate size limit of one file. Reaching it rotates the files early. Default 64 MiB.
   */
  readonly maxBytes?: number
}

const headerBytes = 5

export class RecentBodies {
  readonly #path: string
  readonly #olderPath: string
  readonly #maxWaitMs: number
  readonly #maxBytes: number
  #file: number | undefined
  #sizeBytes = 0
  #startMs = 0
  /** Whether a newer release wrote the files. If so, they are neither replaced nor removed. */
  #hasNewerFormat = false

  constructor({ dir, maxWaitMs, maxBytes = maxRecentBytes }: RecentBodiesOptions) {
    this.#path = join(dir, 'recent.otlp')
    this.#olderPath = join(dir, 'recent-older.otlp')
    this.#maxWaitMs = maxWaitMs
    this.#maxBytes = maxBytes
  }

  /**
   * Reads the request bodies that the previous process saved. Call it before `add`. Throws
   * SETTEE_FORMAT_NEWER.
   */
  *read(): Generator<RecentBody> {
    for (const path of [this.#olderPath, this.#path]) {
      const bytes = readIfExists(path)
      this.#refuseNewer(path, bytes)
      let offset = 0
      while (offset + headerBytes <= bytes.length) {
        const end = offset + headerBytes + bytes.readUInt32LE(offset + 1)
        // The process was killed in the middle of a write.
        if (end > bytes.length) break
        yield { kind: bytes[offset]!, bytes: bytes.subarray(offset + headerBytes, end) }
        offset = end
      }
    }
  }

  /** Throws if the write fails. */
  add(kind: number, bytes: Buffer, nowMs: number): void {
    if (this.#hasNewerFormat) return
    const isFull = this.#sizeBytes >= this.#maxBytes || nowMs - this.#startMs >= this.#maxWaitMs
    if (this.#file === undefined || isFull) this.#rotate(nowMs)
    const header = Buffer.alloc(headerBytes)
    header[0] = kind
    header.writeUInt32LE(bytes.length, 1)
    writevSync(this.#file!, [header, bytes])
    this.#sizeBytes += headerBytes + bytes.length
  }

  /** Deletes both files. Call it once all traces are in the database. */
  clear(): void {
    if (this.#hasNewerFormat) return
    this.#close()
    for (const path of [this.#olderPath, this.#path]) rmSync(path, { force: true })
  }

  #refuseNewer(path: string, bytes: Buffer): void {
    try {
      refuseNewerMarker(path, bytes)
    } catch (error) {
      this.#hasNewerFormat = true
      throw error
    }
  }

  #rotate(nowMs: number): void {
    if (this.#file !== undefined) {
      this.#close()
      renameSync(this.#path, this.#olderPath)
    }
    this.#file = openSync(this.#path, 'w', 0o600)
    this.#sizeBytes = 0
    this.#startMs = nowMs
  }

  #close(): void {
    if (this.#file !== undefined) closeSync(this.#file)
    this.#file = undefined
  }
}

function readIfExists(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0)
    throw error
  }
}
