/**
 * Stores which endpoints each service has, as hashes, for the `Recovery` of the next run. The
 * checkpoint is only a hint: no endpoint is ever listed because of it.
 */
// tidy: decodes its own files
import { readdir, readFile, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { writeWhole } from '@settee/boot/internal'
import { isSetteeError, messageOf, refuseNewerVersion, type Logger } from '@settee/kit/internal'
import * as v from 'valibot'
import { fingerprintOf, type Fingerprint } from '../core/recovery.ts'
import type { Datum } from '../core/registry.ts'
import { versionsPerMs } from '../core/versions.ts'
import type { RegistryNode } from './node.ts'

export interface CheckpointStore {
  /** For messages. */
  readonly name: string
  /** Resolves with undefined if nothing was ever written. */
  read(): Promise<string | undefined>
  write(text: string): Promise<void>
}

/** @format */
const StoredCheckpoint = v.object({
  listVersion: v.pipe(v.number(), v.safeInteger()),
  /** Each dataInfoId with its fingerprints: pairs of 32-bit numbers, big-endian, in base64. */
  services: v.array(v.tuple([v.string(), v.pipe(v.string(), v.base64())])),
})
const Header = v.looseObject({ format: v.number() })
const formatVersion = 1
/** How far the versions of a run may have advanced after its last checkpoint. */
const versionMargin = 10_000 * versionsPerMs
/** Versions follow the time, so the margin holds only if the checkpoint is younger than it. */
const refreshMs = 8000
/** A checkpoint of this many characters is written at most once a second; larger ones less often. */
const charactersPerTick = 500_000
/** Hashing all endpoints at once would stall the process. */
const endpointsPerYield = 1000

export class Checkpoint {
  readonly #node: RegistryNode
  readonly #store: CheckpointStore
  readonly #log: Logger
  readonly #texts = new WeakMap<Datum, { readonly version: number; readonly text: string }>()
  #writtenChangeCount = 0
  #writtenAtMs = 0
  #skippedTicks = 0
  #writing: Promise<void> | undefined
  #hasFailed = false
  #isWritable = false

  constructor(node: RegistryNode, store: CheckpointStore, log: Logger) {
    this.#node = node
    this.#store = store
    this.#log = log
  }

  /** Never rejects. Without a readable checkpoint the node only has its warm-up. */
  async load(restartWaitMs: number): Promise<void> {
    const node = this.#node
    try {
      const text = await this.#store.read()
      if (text !== undefined) {
        const content = v.parse(Header, JSON.parse(text))
        refuseNewerVersion(this.#store.name, content.format, formatVersion)
        const { listVersion, services } = v.parse(StoredCheckpoint, content)
        node.registry.versions.stepSee(listVersion + versionMargin, node.clock.now())
        for (const [dataInfoId, fingerprints] of services)
          node.presence.recovery.stepAwait(
            dataInfoId,
            decodeFingerprints(fingerprints),
            restartWaitMs,
          )
        // The next run must exceed the versions of this one, even if this one ends at once.
        node.registry.nextVersion(node.clock.now())
        await this.#write()
      }
      node.checkpoint = text === undefined ? 'missing' : 'loaded'
    } catch (error) {
      this.#log.warn(
        `${this.#store.name} cannot be read (${messageOf(error)}); after the warm-up, lists are sent without the providers that have not registered again`,
      )
      // The checkpoint of a newer release stays unchanged.
      if (isSetteeError(error)) return
    }
    this.#isWritable = true
    node.tickListeners.add(() => {
      if (--this.#skippedTicks < 0)
        this.#writing ??= this.#write().finally(() => (this.#writing = undefined))
    })
  }

  async flush(): Promise<void> {
    await this.#writing
    if (this.#isWritable) await this.#write()
  }

  async #write(): Promise<void> {
    const { registry, presence, clock } = this.#node
    const changeCount = registry.changeCount + presence.recovery.timeoutCount
    const { ageMs } = presence.nodeStates
    const isOld = registry.data.size > 0 && ageMs - this.#writtenAtMs >= refreshMs
    if (changeCount === this.#writtenChangeCount && !isOld) return
    this.#writtenAtMs = ageMs
    // The awaited endpoints come first, so that one which registers meanwhile is not missed.
    const services = Array.from(presence.recovery.awaited, ([id, awaited]): readonly string[] => [
      id,
      encodeFingerprints(awaited),
    ])
    let endpointCount = 0
    for (const datum of registry.data.values().filter(hasProvider).toArray()) {
      services.push(this.#describe(datum))
      endpointCount += datum.publishers.size
      if (endpointCount < endpointsPerYield) continue
      endpointCount = 0
      await new Promise(setImmediate)
    }
    const listVersion = registry.versions.next(clock.now())
    const text = JSON.stringify({ format: formatVersion, listVersion, services })
    this.#skippedTicks = Math.floor(text.length / charactersPerTick)
    try {
      await this.#store.write(text)
      this.#writtenChangeCount = changeCount
      this.#hasFailed = false
    } catch (error) {
      if (!this.#hasFailed)
        this.#log.warn(`${this.#store.name} cannot be written: ${messageOf(error)}`)
      this.#hasFailed = true
    }
  }

  readonly #describe = (datum: Datum): readonly [string, string] => {
    const { dataInfoId, version, publishers } = datum
    if (this.#texts.get(datum)?.version !== version) {
      const fingerprints = Array.from(publishers.values(), (one) => fingerprintOf(one.register))
      this.#texts.set(datum, { version, text: encodeFingerprints(fingerprints) })
    }
    return [dataInfoId, this.#texts.get(datum)!.text]
  }
}

function encodeFingerprints(fingerprints: readonly Fingerprint[]): string {
  const bytes = Buffer.allocUnsafe(8 * fingerprints.length)
  for (const [index, hash] of fingerprints.flat().entries()) bytes.writeUInt32BE(hash, 4 * index)
  return bytes.toString('base64')
}

function decodeFingerprints(text: string): Fingerprint[] {
  const bytes = Buffer.from(text, 'base64')
  return Array.from({ length: bytes.length / 8 }, (_, index) => [
    bytes.readUInt32BE(8 * index),
    bytes.readUInt32BE(8 * index + 4),
  ])
}

function hasProvider({ publishers }: Datum): boolean {
  return publishers.size > 0
}

export function createCheckpointFile(path: string): CheckpointStore {
  return {
    name: path,
    async read() {
      await removeUnfinishedCopies(path).catch(() => {})
      return readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
        if (error.code === 'ENOENT') return undefined
        throw error
      })
    },
    write: (text) => writeWhole(path, text),
  }
}

/** A crash during `writeWhole` leaves a file whose name ends with a UUID. */
async function removeUnfinishedCopies(path: string): Promise<void> {
  for (const name of await readdir(dirname(path))) {
    const isCopy = /^(.*)\.[\da-f]{8}-[\da-f-]{27}$/.exec(name)?.[1] === basename(path)
    if (isCopy) await rm(join(dirname(path), name))
  }
}
