/** Checks a WebAssembly file, writes size limits into its memory and tables, and compiles it. */
import { messageOf } from '@settee/kit/internal'
import { webAssembly, type WasmModule } from './engine.ts'
import { wasmError } from './errors.ts'

export interface LoadOptions {
  /** The name of the function or filter, for messages. */
  readonly name: string
  /** The size to which the module's memory may grow. It is rounded down to pages of 64 KiB. */
  readonly maxMemoryBytes: number
  /** Needed for the option `undoesTraps` of an instance. */
  readonly exportsGlobals?: boolean
}

export const wasmPageBytes = 65_536
/** Each global is exported with this prefix and its index, so that a host can save its value. */
export const globalPrefix = 'settee.global.'

/** The limit for all tables of a module together. Compilers need one entry for each function pointer. */
const maxTableEntries = 250_000
/** V8 allows 100,000 exports. */
const maxGlobalCount = 50_000
const maxPages = 65_536
const header = Buffer.from([0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00])
const sectionIds = { type: 1, table: 4, memory: 5, global: 6, export: 7 }
const globalKind = 3

/**
 * Compiles a module whose instances cannot grow beyond `maxMemoryBytes`: `memory.grow` fails there.
 * It rejects with SETTEE_WASM_BAD_MODULE. The caller checks the names of imports and exports.
 */
export async function loadModule(bytes: Uint8Array, options: LoadOptions): Promise<WasmModule> {
  try {
    const module = await webAssembly.compile(withLimits(bytes, options))
    for (const { module: from, name, kind } of webAssembly.Module.imports(module)) {
      if (kind === 'function') continue
      const imported = JSON.stringify(`${from}.${name}`)
      throw new Error(`it imports the ${kind} ${imported}, but it may import only functions`)
    }
    return module
  } catch (cause) {
    const reason = messageOf(cause).replace('WebAssembly.compile(): ', '')
    throw wasmError(
      'SETTEE_WASM_BAD_MODULE',
      `The WebAssembly module "${options.name}" cannot be loaded: ${reason}.`,
      { cause },
    )
  }
}

function withLimits(bytes: Uint8Array, options: LoadOptions): Uint8Array<ArrayBuffer> {
  const { maxMemoryBytes, exportsGlobals = false } = options
  if (!header.subarray(0, 4).equals(bytes.subarray(0, 4))) {
    throw new Error('the file is not WebAssembly')
  }
  const file = new Reader(bytes)
  if (!header.equals(file.take(header.length))) {
    throw new Error('the file is a component or has an unknown version; build a core module')
  }
  const parts: Uint8Array[] = [header]
  let globalCount = 0
  while (!file.done) {
    const id = file.byte()
    let content = file.take(file.unsigned())
    if (id === sectionIds.type) checkTypes(new Reader(content))
    if (id === sectionIds.table) content = limitTables(new Reader(content))
    if (id === sectionIds.memory) content = limitMemory(new Reader(content), maxMemoryBytes)
    if (id === sectionIds.global && exportsGlobals) globalCount = new Reader(content).unsigned()
    if (id === sectionIds.export) content = exportGlobals(new Reader(content), globalCount)
    parts.push(Uint8Array.from([id, ...encodeUnsigned(content.length)]), content)
  }
  return Buffer.concat(parts)
}

/** Structs and arrays are allocated in the JavaScript heap, where the memory limit does not apply. */
function checkTypes(section: Reader): void {
  for (let types = section.unsigned(); types > 0; types--) {
    if (section.byte() !== 0x60) {
      throw new Error('it declares garbage-collected types, whose memory cannot be limited')
    }
    for (let parameters = section.unsigned(); parameters > 0; parameters--) section.valueType()
    for (let results = section.unsigned(); results > 0; results--) section.valueType()
  }
}

function limitMemory(section: Reader, maxMemoryBytes: number): Uint8Array {
  const count = section.unsigned()
  if (count === 0) return Uint8Array.of(0)
  if (count > 1) throw new Error(`it has ${count} memories, but only one is supported`)
  const { initial, maximum } = readLimits(section, 'memory')
  const allowed = Math.min(maxPages, Math.floor(maxMemoryBytes / wasmPageBytes))
  if (initial > allowed) {
    throw new Error(
      `it starts with ${initial * wasmPageBytes} bytes of memory, but the limit is ` +
        `${maxMemoryBytes} bytes; raise the limit`,
    )
  }
  return Uint8Array.from([1, ...encodeLimits(initial, Math.min(maximum, allowed))])
}

function limitTables(section: Reader): Uint8Array {
  const count = section.unsigned()
  const allowed = Math.floor(maxTableEntries / count)
  const content = encodeUnsigned(count)
  for (let index = 0; index < count; index++) {
    const type = section.byte()
    // 0x70 is funcref and 0x6f is externref.
    if (type !== 0x70 && type !== 0x6f) throw new Error('it has a table of an unsupported type')
    const { initial, maximum } = readLimits(section, 'table')
    if (initial > allowed) {
      throw new Error(`it has a table of ${initial} entries, but the limit is ${allowed}`)
    }
    content.push(type, ...encodeLimits(initial, Math.min(maximum, allowed)))
  }
  return Uint8Array.from(content)
}

function exportGlobals(section: Reader, globalCount: number): Uint8Array {
  if (globalCount > maxGlobalCount) throw new Error(`it has more than ${maxGlobalCount} globals`)
  const count = Uint8Array.from(encodeUnsigned(section.unsigned() + globalCount))
  const added = Array.from({ length: globalCount }, (_, index) => {
    const name = Buffer.from(globalPrefix + index)
    return Uint8Array.of(name.length, ...name, globalKind, ...encodeUnsigned(index))
  })
  return Buffer.concat([count, section.rest(), ...added])
}

function readLimits(section: Reader, kind: string): { initial: number; maximum: number } {
  const flags = section.byte()
  if (flags > 1) throw new Error(`it has a shared or 64-bit ${kind}, which is not supported`)
  const initial = section.unsigned()
  return { initial, maximum: flags === 1 ? section.unsigned() : Infinity }
}

function encodeLimits(initial: number, maximum: number): number[] {
  return [1, ...encodeUnsigned(initial), ...encodeUnsigned(maximum)]
}

/** Encodes a number as unsigned LEB128. */
function encodeUnsigned(value: number): number[] {
  return value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...encodeUnsigned(value >>> 7)]
}

class Reader {
  readonly #bytes: Uint8Array
  #offset = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get done(): boolean {
    return this.#offset === this.#bytes.length
  }

  take(length: number): Uint8Array {
    if (length > this.#bytes.length - this.#offset) throw new Error('the file is incomplete')
    this.#offset += length
    return this.#bytes.subarray(this.#offset - length, this.#offset)
  }

  rest(): Uint8Array {
    return this.take(this.#bytes.length - this.#offset)
  }

  byte(): number {
    return this.take(1)[0]!
  }

  unsigned(): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.byte()
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) return value
    }
    throw new Error('the file contains a number of more than 32 bits where a size belongs')
  }

  /** Skips a value type. A typed reference (0x63, 0x64) is followed by its heap type. */
  valueType(): void {
    const type = this.byte()
    if (type === 0x63 || type === 0x64) this.unsigned()
  }
}
