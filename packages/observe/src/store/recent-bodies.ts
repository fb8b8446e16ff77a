/**
 * What came in the last seconds, as it came: traces wait in memory for their end, and a process that is
 * killed must not lose what it has said yes to. Two files in turn, each for as long as a trace can wait.
 *
 *     u8 kind   u32 length   body        written without a flush: a power cut may cost it
 */
import { closeSync, openSync, readFileSync, renameSync, rmSync, writevSync } from 'node:fs'
import { join } from 'node:path'
import { refuseNewerMarker } from '@settee/kit'

export interface RecentBody {
  /** What the server makes of it. */
  readonly kind: number
  readonly bytes: Buffer
}

export interface RecentBodiesOptions {
  readonly dir: string
  /** Longest time that something waits elsewhere, in ms. */
  readonly maxWaitMs: number
  /** A file has about as much; with more the oldest are gone sooner. Default 64 MiB. */
  readonly maxBytes?: number
}

const headSize = 5

export class RecentBodies {
  readonly #path: string
  readonly #olderPath: string
  readonly #maxWaitMs: number
  readonly #maxBytes: number
  #file: number | undefined
  #sizeBytes = 0
  #startMs = 0
  /** The files of a newer release are neither replaced nor removed. */
  #isNewer = false

  constructor({ dir, maxWaitMs, maxBytes = 2 ** 26 }: RecentBodiesOptions) {
    this.#path = join(dir, 'recent.otlp')
    this.#olderPath = join(dir, 'recent-older.otlp')
    this.#maxWaitMs = maxWaitMs
    this.#maxBytes = maxBytes
  }

  /** What the process before has left. To be called before anything is added. Throws SETTEE_FORMAT_NEWER. */
  *read(): Generator<RecentBody> {
    for (const path of [this.#olderPath, this.#path]) {
      const bytes = readIfThere(path)
      this.#refuseNewer(path, bytes)
      let at = 0
      while (at + headSize <= bytes.length) {
        const end = at + headSize + bytes.readUInt32LE(at + 1)
        // The process was killed while it wrote.
        if (end > bytes.length) break
        yield { kind: bytes[at]!, bytes: bytes.subarray(at + headSize, end) }
        at = end
      }
    }
  }

  /** Throws when the disk refuses it. */
  add(kind: number, bytes: Buffer, nowMs: number): void {
    if (this.#isNewer) return
    const isFull = this.#sizeBytes >= this.#maxBytes || nowMs - this.#startMs >= this.#maxWaitMs
    if (this.#file === undefined || isFull) this.#turn(nowMs)
    const head = Buffer.alloc(headSize)
    head[0] = kind
    head.writeUInt32LE(bytes.length, 1)
    writevSync(this.#file!, [head, bytes])
    this.#sizeBytes += headSize + bytes.length
  }

  /** Forgets all, because it is kept elsewhere by now. */
  clear(): void {
    if (this.#isNewer) return
    this.#close()
    for (const path of [this.#olderPath, this.#path]) rmSync(path, { force: true })
  }

  #refuseNewer(path: string, bytes: Buffer): void {
    try {
      refuseNewerMarker(path, bytes)
    } catch (error) {
      this.#isNewer = true
      throw error
    }
  }

  #turn(nowMs: number): void {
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

function readIfThere(path: string): Buffer {
  try {
    return readFileSync(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0)
    throw error
  }
}
