/** The headers of a request in any protocol, in the form of HTTP/2 that proxy-wasm filters expect. */
import { HeaderList, type HeaderPair } from '@settee/wasm/internal/host'
import { quote } from '../core/failure.ts'
import { applyTargetEdit, readTargetLeniently } from '../core/path-edit.ts'
import type { RequestHead } from '../core/request.ts'
import type { Exchange } from '../proxy/exchange.ts'
import { joinValues } from './header-lists.ts'

/** Bolt and Dubbo have Unicode text, and a filter has bytes. */
const toBytes = (text: string): string => Buffer.from(text).toString('latin1')
const toText = (bytes: string): string => Buffer.from(bytes, 'latin1').toString()
const isFramed = ({ protocol }: Exchange): boolean => protocol === 'bolt' || protocol === 'dubbo'

function readPath(request: Exchange, pathAsSent: boolean): string {
  if (isFramed(request)) return `/${request.service}/${request.method}`
  return pathAsSent ? request.readTarget!() : readTargetLeniently(request.readTarget!())
}

function readPairs(request: Exchange, head: RequestHead, pathAsSent: boolean): HeaderPair[] {
  const isFrame = isFramed(request)
  const values = new Map([
    [':authority', isFrame ? '' : (request.header('host') ?? '')],
    [':path', readPath(request, pathAsSent)],
    [':method', isFrame ? 'POST' : (request.header(':method') ?? request.method)],
    [':scheme', request.source.tls === undefined ? 'http' : 'https'],
  ])
  for (const anyName of head.names) {
    const name = anyName.toLowerCase()
    const value = head.values?.get(name) ?? request.header(anyName)
    const isPseudo = name.startsWith(':') && (isFrame || name !== ':protocol')
    if (value === undefined || isPseudo || (name === 'host' && !isFrame)) continue
    // The filter would check one value, and the server might read the other.
    if ((values.get(name) ?? value) !== value)
      throw new Error(`the request has the header ${quote(name)} in two spellings`)
    values.set(name, value)
  }
  return [...values].map((pair) => (isFrame ? [toBytes(pair[0]), toBytes(pair[1])] : pair))
}

/** Returns the method that a filter has chosen. Throws if a request cannot have it. */
export function checkMethod(method: string | null): string {
  if (method !== null && /^[A-Z][A-Z_-]*$/.test(method) && method !== 'CONNECT') return method
  throw new TypeError(`${quote(method ?? '')} is not a method in upper case, or opens a tunnel`)
}

export class RequestHeaders extends HeaderList {
  readonly hasBody: boolean
  readonly isRpc: boolean
  readonly #request: Exchange
  readonly #pathAsSent: boolean
  #applied: readonly HeaderPair[]

  constructor(request: Exchange, pathAsSent = false, head: RequestHead = request.describeHead!()) {
    super(readPairs(request, head, pathAsSent))
    this.#pathAsSent = pathAsSent
    this.hasBody = head.hasBody
    this.isRpc = isFramed(request) || request.service !== ''
    this.#request = request
    this.#applied = this.pairs()
  }

  /** Writes the filter's changes into the request. Throws if the protocol cannot carry one. */
  apply(): void {
    if (!this.isChanged) return
    this.isChanged = false
    const [before, after] = [joinValues(this.#applied), joinValues(this.pairs())]
    this.#applied = this.pairs()
    for (const name of new Set([...before.keys(), ...after.keys()]))
      if (before.get(name) !== after.get(name)) this.#write(name, after.get(name) ?? null)
  }

  #writePath(edited: string): void {
    const sent = this.#request.readTarget!()
    const target = this.#pathAsSent ? edited : applyTargetEdit(sent, edited)
    if (target !== undefined) return this.#request.setTarget!(target)
    throw new Error(
      `changing ${quote(sent)} to ${quote(edited)} may name another resource; set pathAsSent for a filter that edits such paths`,
    )
  }

  #write(name: string, value: string | null): void {
    const request = this.#request
    if (name === ':path' && request.setTarget !== undefined) return this.#writePath(value ?? '')
    if (!isFramed(request)) return request.setHeader(name === ':authority' ? 'host' : name, value)
    if (name.startsWith(':')) throw new Error(`${quote(name)} is fixed in ${request.protocol}`)
    const text = toText(name)
    const spellings = request.describeHead!().names.filter((one) => one.toLowerCase() === text)
    for (const spelling of spellings.length > 0 ? spellings : [text])
      request.setHeader(spelling, value && toText(value))
  }
}
