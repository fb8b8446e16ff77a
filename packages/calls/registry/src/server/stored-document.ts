/**
 * A JSON document with a format version. In a cluster the leader writes it, and each node reads its
 * replica. Schemas keep unknown fields, so that a node does not erase what a newer node has added.
 */
import type { ApiCall, Incident } from '@settee/boot/internal'
import { messageOf, refuseNewerVersion, type Clock } from '@settee/kit/internal'
import * as v from 'valibot'
import { registryError } from '../errors.ts'

/** A durable document that all nodes can read. */
export interface DocumentStore {
  /** Tells an operator where the document is stored and how to repair it. */
  readonly repairAdvice: string
  /** Returns undefined if the document was never written. It must be cheap. */
  read(): { readonly content: string; readonly version: number } | undefined
  /** Resolves when the content is durable. Rejects unless `ifVersion` is the current version. */
  write(content: string, ifVersion: number, call: ApiCall): Promise<unknown>
  /** Called when a version cannot be decoded. @internal */
  onUnreadable?(version: number): void
}

export interface DocumentFormat<Value> {
  readonly name: string
  /** The kind of the incident for an unreadable document. */
  readonly incidentKind: string
  /** Such as `the list of drained instances`. */
  readonly subject: string
  /** What may happen while the document is unreadable. */
  readonly risk: string
  readonly refusalCode: 'SETTEE_REGISTRY_DRAIN_REFUSED' | 'SETTEE_REGISTRY_CHANGE_REFUSED'
  readonly schema: v.GenericSchema<unknown, Value>
  readonly empty: Value
}

const formatVersion = 1
const Header = v.looseObject({ format: v.number() })
/** The limit of a document of config, in characters. */
const maxContentLength = 256 * 1024

export class StoredDocument<Value extends object> {
  /** The last readable version of the document. */
  value: Value
  /** The version that was read last. It is the same on all nodes, and never decreases. */
  version = 0
  readonly #format: DocumentFormat<Value>
  readonly #store: DocumentStore | undefined
  readonly #clock: Clock
  readonly #onChange: () => void
  #storedVersion = 0
  #problem: { readonly text: string; readonly since: number } | undefined

  constructor(
    format: DocumentFormat<Value>,
    store: DocumentStore | undefined,
    clock: Clock,
    onChange: () => void,
  ) {
    this.value = format.empty
    this.#format = format
    this.#store = store
    this.#clock = clock
    this.#onChange = onChange
  }

  refresh(): void {
    const document = this.#store?.read()
    if ((document?.version ?? 0) === this.#storedVersion) return
    this.#storedVersion = document?.version ?? 0
    // The removal of a document is a version too.
    this.version = Math.max(this.version + 1, this.#storedVersion)
    try {
      this.value = document === undefined ? this.#format.empty : this.#decode(document.content)
      this.#problem = undefined
    } catch (error) {
      this.#problem = { text: messageOf(error), since: this.#clock.now() }
      this.#store!.onUnreadable?.(this.#storedVersion)
    }
    this.#onChange()
  }

  /** Stores and applies what `change` returns, unless that is the current value. */
  async update(change: (value: Value) => Value, call: ApiCall): Promise<void> {
    const { subject, refusalCode } = this.#format
    if (this.#store === undefined) {
      const message = `this registry has no storage for ${subject}; use the one of "settee server"`
      throw registryError(refusalCode, message)
    }
    this.refresh()
    if (this.#problem !== undefined) throw registryError(refusalCode, this.#describeProblem())
    const value = change(this.value)
    if (value === this.value) return
    // One entry per line, so that the history of the document shows readable differences.
    const content = JSON.stringify({ format: formatVersion, ...value }).replaceAll(
      /(?<=[[,])\{"(?=\w+":)/g,
      '\n{"',
    )
    if (content.length > maxContentLength) {
      const message = `${subject} would have ${content.length} characters, and the limit is ${maxContentLength}; remove the entries that are no longer needed`
      throw registryError('SETTEE_REGISTRY_LIMIT', message)
    }
    await this.#store.write(content, this.#storedVersion, call)
    this.refresh()
  }

  incidents(): readonly Omit<Incident, 'module'>[] {
    if (this.#problem === undefined) return []
    const { text, since } = this.#problem
    const { name, incidentKind: kind } = this.#format
    const message = this.#describeProblem()
    const values = { problem: text, advice: this.#store!.repairAdvice }
    return [{ id: `registry:${name}`, kind, message, values, since, page: '/services' }]
  }

  #describeProblem(): string {
    const { subject, risk } = this.#format
    return `${subject} cannot be read (${this.#problem!.text}), so ${risk}; ${this.#store!.repairAdvice}`
  }

  #decode(content: string): Value {
    const document = v.parse(Header, JSON.parse(content))
    refuseNewerVersion('the list', document.format, formatVersion)
    return v.parse(this.#format.schema, document)
  }
}
