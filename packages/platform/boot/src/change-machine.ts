/**
 * The change log as a state machine. Records, snapshots and exports contain only the lines of the
 * hash chain, so everything that is shown was verified when it was loaded.
 */
import { hash } from 'node:crypto'
import type { StateMachine } from '@settee/journal/internal'
import { refuseNewerMarker, refuseUnknownKind } from '@settee/kit/internal'
import type { ByteReader, ByteWriter } from '@settee/wire/internal'
import type { Chain, ChainExport, Change } from './api.ts'
import { formatHead, origin, readLink, seal, type Head } from './change-chain.ts'

/** A change as it is stored. The stored name of `message` is `sentence`. @format */
export type StoredChange = Omit<Change, 'message' | 'outcome'> & {
  readonly sentence: string
  /** Only the values that 0.4.0 knows. The next two fields give `pending` and `failed`. */
  readonly outcome: 'underWay' | 'done' | 'refused' | 'lost'
  readonly pending?: Pending | null
  readonly hasFailed?: true
}

/** What the outcome of a pending change depends on. @format */
export interface Pending {
  /** Identifies the subject within the module. */
  readonly subject: string
  readonly details: unknown
}

/** The content of one line of the chain. */
export interface ChangeEntry {
  readonly kind: 'begin' | 'end'
  readonly id: number
  readonly at?: number
  readonly start?: Partial<StoredChange>
  readonly end?: Partial<StoredChange>
  /** Marks an entry from before the chain existed. Its hash was computed when it was read. */
  readonly isFormer?: true
}

interface Link extends Head {
  readonly line: string
  /** The id of the newest change when this link was written. */
  readonly lastId: number
}

const knownKinds: Record<ChangeEntry['kind'], true> = { begin: true, end: true }

const defaultFields = {
  by: '',
  why: '',
  module: '',
  method: '',
  request: {},
  sentence: '',
  before: '',
  after: '',
  outcome: 'underWay',
  refusal: '',
  undo: null,
} as const

/**
 * A line with a wrong hash is reported but does not stop the process, because transactions must
 * continue.
 */
export class ChangeMachine implements StateMachine<string, void> {
  readonly changes = new Map<number, StoredChange>()
  lastId = 0
  /** @internal */
  readonly pendingIds = new Set<number>()
  readonly #maxChanges: number
  #base = origin
  #links: Link[] = []
  #break: Chain['break'] = null
  #acceptsLegacyEntries = true

  /** @param maxChanges the number of changes that are kept. */
  constructor(maxChanges = 10_000) {
    this.#maxChanges = maxChanges
  }

  get head(): Head {
    return this.#links.at(-1) ?? this.#base
  }
  get chain(): Chain {
    return { head: formatHead(this.head), linkCount: this.#links.length, break: this.#break }
  }

  encode(line: string, writer: ByteWriter): void {
    writer.utf8(line)
  }
  decode(reader: ByteReader): string {
    return reader.utf8(reader.remaining)
  }
  apply(line: string): void {
    const legacyEntry =
      this.#acceptsLegacyEntries && line.startsWith('{"kind"') ? readEntry(line) : undefined
    if (legacyEntry === undefined) this.#add(line)
    else this.#addLegacyEntry({ ...legacyEntry, id: legacyEntry.id ?? this.lastId + 1 })
  }
  snapshot(): Uint8Array {
    return Buffer.from(JSON.stringify(this.export()))
  }
  restore(bytes: Uint8Array): void {
    const snapshot = JSON.parse(Buffer.from(bytes).toString()) as
      | ChainExport
      | [number, ...StoredChange[]]
    if (!Array.isArray(snapshot)) return this.load(snapshot)
    this.load({ base: origin, lines: [] })
    const [, ...changes] = snapshot
    for (const { id, at, ...start } of changes)
      this.#addLegacyEntry({ kind: 'begin', id, at, start })
  }

  export(): ChainExport {
    return { base: this.#base, lines: this.#links.map(({ line }) => line) }
  }
  load({ base, lines }: ChainExport): void {
    this.changes.clear()
    this.pendingIds.clear()
    this.lastId = 0
    this.#base = base
    this.#links = []
    this.#break = null
    this.#acceptsLegacyEntries = true
    for (const line of lines) this.#add(line)
    // Old links are removed only when `maxChanges` is exceeded. So if the chain lacks its start but
    // has fewer changes than that, it was truncated.
    const isTruncated =
      formatHead(base) !== formatHead(origin) && this.changes.size < this.#maxChanges
    if (isTruncated) this.#recordBreak(base.link, base.hash)
  }

  /**
   * Returns why the chain cannot be trusted, or undefined. `savedHead` is a head that an operator
   * has saved elsewhere.
   */
  doubt(savedHead = ''): string | undefined {
    if (this.#break !== null) return `it was altered at link ${this.#break.link}`
    if (
      savedHead === '' ||
      [this.#base, ...this.#links].some((one) => formatHead(one) === savedHead)
    )
      return undefined
    const link = Number.parseInt(savedHead, 10)
    if (link > this.head.link) return `it ends at link ${this.head.link}, before the noted head`
    if (link < this.#base.link)
      return 'the noted head is older than all that is kept; verify an export of that time'
    return 'the noted head is not in it: the chain was rewritten, or the head belongs to another chain'
  }

  #addLegacyEntry(entry: Partial<ChangeEntry>): void {
    this.#add(seal(this.head, { ...entry, isFormer: true }).line)
  }

  #add(line: string): void {
    refuseNewerMarker('a link of the change log', line)
    const { fits: isValidLink, ...head } = readLink(this.head, line)
    const { kind, id = 0, at = 0, start, end, isFormer } = readEntry(line) ?? {}
    if (!isValidLink) this.#recordBreak(head.link, line)
    else refuseUnknownKind(`link ${head.link} of the change log`, kind, knownKinds)
    this.#acceptsLegacyEntries = isFormer === true
    const existingChange = this.changes.get(id)
    if (kind === 'begin') {
      // The id in an altered line is not trusted, because it could replace an existing change or
      // evict the other changes.
      this.lastId = isValidLink ? id : this.lastId + 1
      this.changes.set(this.lastId, { id: this.lastId, at, ...defaultFields, ...start })
      this.changes.delete(this.lastId - this.#maxChanges)
      this.pendingIds.delete(this.lastId - this.#maxChanges)
    } else if (existingChange !== undefined) this.#update({ ...existingChange, ...end })
    this.#links.push({ ...head, line, lastId: this.lastId })
    while (this.#links[0]!.lastId <= this.lastId - this.#maxChanges) {
      const oldest = this.#links.shift()!
      this.#base = { link: oldest.link, hash: oldest.hash }
    }
  }

  #update(change: StoredChange): void {
    const { id, pending } = change
    this.changes.set(id, change)
    if (pending) this.pendingIds.add(id)
    else this.pendingIds.delete(id)
  }

  #recordBreak(link: number, line: string): void {
    const mark = hash('sha256', `${this.#break?.mark ?? ''}${line}`).slice(0, 32)
    this.#break = { link: this.#break?.link ?? link, mark }
  }
}

function readEntry(line: string): Partial<ChangeEntry> | undefined {
  try {
    return JSON.parse(line) as Partial<ChangeEntry>
  } catch {
    return undefined
  }
}
