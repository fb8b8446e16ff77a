/** The constants of the proxy-wasm ABI, and its encoding of header maps. */
import { webAssembly, type WasmModule } from '../engine.ts'

export type AbiVersion = '0.1.0' | '0.2.0' | '0.2.1'

/** What a host call returns to the module. */
export const hostStatus = {
  ok: 0,
  notFound: 1,
  badArgument: 2,
  invalidMemoryAccess: 6,
  empty: 7,
  casMismatch: 8,
  internalFailure: 10,
  unimplemented: 12,
} as const

export const mapTypes = {
  requestHeaders: 0,
  requestTrailers: 1,
  responseHeaders: 2,
  responseTrailers: 3,
  callHeaders: 6,
  callTrailers: 7,
} as const

export const bufferTypes = {
  requestBody: 0,
  responseBody: 1,
  callBody: 4,
  vmConfiguration: 6,
  pluginConfiguration: 7,
  /** Layotto's functions write their id to this buffer. */
  callData: 8,
} as const

export const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'critical'] as const
export type ModuleLogLevel = (typeof logLevels)[number]

/** A name and a value. Each character is one byte (Latin-1), so that any bytes survive. */
export type HeaderPair = readonly [name: string, value: string]

/** A host call throws this to return a status to the module. */
export class HostCallError extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

export function findAbiVersion(module: WasmModule): AbiVersion | undefined {
  const names = new Set(webAssembly.Module.exports(module).map(({ name }) => name))
  const versions = ['0.2.1', '0.2.0', '0.1.0'] as const
  return versions.find((version) => names.has(`proxy_abi_version_${version.replaceAll('.', '_')}`))
}

/** The count, then both lengths of each pair, then each name and value with a zero byte. */
export function encodePairs(pairs: readonly HeaderPair[]): Buffer {
  const text = pairs.map(([name, value]) => `${name}\0${value}\0`).join('')
  const bytes = Buffer.allocUnsafe(4 + 8 * pairs.length + text.length)
  let at = bytes.writeUInt32LE(pairs.length)
  for (const [name, value] of pairs)
    at = bytes.writeUInt32LE(value.length, bytes.writeUInt32LE(name.length, at))
  bytes.write(text, at, 'latin1')
  return bytes
}

export function decodePairs(bytes: Buffer): HeaderPair[] {
  // The SDKs encode an empty map as no bytes, as one zero byte, or as a count of zero.
  if (bytes.length === 0 || (bytes.length === 1 && bytes[0] === 0)) return []
  const count = bytes.length < 4 ? Infinity : bytes.readUInt32LE(0)
  let at = 4 + 8 * count
  const checkEnd = (end: number): void => {
    if (end > bytes.length)
      throw new HostCallError(hostStatus.badArgument, 'the header map is truncated')
  }
  const readText = (lengthAt: number): string => {
    const [start, end] = [at, at + bytes.readUInt32LE(lengthAt)]
    checkEnd((at = end + 1))
    return bytes.toString('latin1', start, end)
  }
  checkEnd(at)
  return Array.from({ length: count }, (_, i) => [readText(4 + 8 * i), readText(8 + 8 * i)])
}
