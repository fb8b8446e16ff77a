/** What a module sees of one request, or of its root context: headers, buffers and properties. */
import { HostCallError, hostStatus, type HeaderPair } from './abi.ts'

/** Names are in lower case. A method may throw to refuse a change. */
export interface HeaderMap {
  get(name: string): string | undefined
  pairs(): readonly HeaderPair[]
  add(name: string, value: string): void
  /** Replaces every value of the name. Undefined removes them. */
  set(name: string, value: string | undefined): void
}

/** A module cannot make the host keep more than this in one header map. */
const maxHeaderBytes = 256 * 1024

export class HeaderList implements HeaderMap {
  isChanged = false
  #pairs: HeaderPair[]

  constructor(pairs: readonly HeaderPair[] = []) {
    this.#pairs = pairs.map(([name, value]) => [name.toLowerCase(), value])
  }

  get(name: string): string | undefined {
    return this.#pairs.find((pair) => pair[0] === name)?.[1]
  }

  pairs(): readonly HeaderPair[] {
    return this.#pairs
  }

  add(name: string, value: string): void {
    this.#replace([...this.#pairs, [name, value]])
  }

  set(name: string, value: string | undefined): void {
    const at = this.#pairs.findIndex((pair) => pair[0] === name)
    const pairs = this.#pairs.filter((pair) => pair[0] !== name)
    if (value !== undefined) pairs.splice(at < 0 ? pairs.length : at, 0, [name, value])
    if (pairs.length !== this.#pairs.length || value !== this.#pairs[at]?.[1]) this.#replace(pairs)
  }

  /** Returns what takes back all further changes. */
  save(): () => void {
    const [pairs, isChanged] = [this.#pairs, this.isChanged]
    return () => {
      this.#pairs = pairs
      this.isChanged = isChanged
    }
  }

  #replace(pairs: HeaderPair[]): void {
    const sizeBytes = pairs.reduce((sum, [name, value]) => sum + name.length + value.length + 32, 0)
    if (sizeBytes > maxHeaderBytes)
      throw new HostCallError(hostStatus.badArgument, `the headers exceed ${maxHeaderBytes} bytes`)
    this.#pairs = pairs
    this.isChanged = true
  }
}

export interface LocalResponse {
  readonly status: number
  readonly headers: readonly HeaderPair[]
  readonly body: Buffer
  /** For logs. */
  readonly details: string
  /** -1 if the module has given none. */
  readonly grpcStatus: number
}

/** Use it as it is and read the fields after a callback, or override the methods. */
export class HostContext {
  /** Set by the instance. */
  id = 0
  /** By `mapTypes`. The module can use only the maps that are present. */
  readonly headers: (HeaderMap | undefined)[] = []
  /** By `bufferTypes`. The module can read and replace only the buffers that are present. */
  readonly buffers: (Uint8Array | undefined)[] = []
  localResponse: LocalResponse | undefined
  #properties: Map<string, Uint8Array> | undefined

  /** @param path its segments are joined with dots, such as `request.path`. */
  getProperty(path: string): Uint8Array | undefined {
    return this.#properties?.get(path)
  }

  setProperty(path: string, value: Uint8Array): void {
    const properties = (this.#properties ??= new Map())
    if (path.length + value.length > 65_536 || (properties.size >= 256 && !properties.has(path)))
      throw new HostCallError(hostStatus.badArgument, 'a context has 256 properties of 64 KiB')
    properties.set(path, value)
  }

  /** A host call of the module is returning an error status. */
  onCallFailed(_name: string, _problem: string): void {}

  /** The three methods below run inside a host call, so they must not call the module. */
  sendLocalResponse(response: LocalResponse): void {
    this.localResponse ??= response
  }

  continueStream(_direction: 'request' | 'response'): void {}

  closeStream(): void {
    throw new HostCallError(hostStatus.unimplemented, 'this context has no stream to close')
  }
}
