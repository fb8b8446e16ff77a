/** The part of WASI that language runtimes need in order to start. It has no files or sockets. */
import { randomFillSync } from 'node:crypto'
import type { HostCalls, ProxyWasmInstance } from './host-types.ts'

export const errno = { ok: 0, badDescriptor: 8, fault: 21, invalid: 28, unsupported: 52 } as const

/** Longer output without a line break is logged in parts, and one call writes at most this. */
const maxLineBytes = 16_384

/** 0 is the time of day. The monotonic clock also serves as the two clocks of CPU time. */
const lastClockId = 3

/** Unwinds the module's stack after `proc_exit`. */
export class ModuleExit extends Error {
  readonly exitCode: number

  constructor(exitCode: number) {
    super(`it has exited with code ${exitCode}`)
    this.exitCode = exitCode
  }
}

function createOutput(host: ProxyWasmInstance): HostCalls[string] {
  const unfinished = [Buffer.alloc(0), Buffer.alloc(0)]
  return (descriptor: number, vectors: number, count: number, writtenPointer: number) => {
    let text = unfinished[descriptor - 1]
    if (text === undefined) return errno.badDescriptor
    let writtenBytes = 0
    for (let i = 0; i < Math.min(count >>> 0, 1024) && writtenBytes < maxLineBytes; i++) {
      const [pointer, sizeBytes] = [0, 4].map((at) => host.memory.readU32(vectors + 8 * i + at))
      const part = host.memory.view(pointer!, sizeBytes!).subarray(0, maxLineBytes - writtenBytes)
      text = Buffer.concat([text, part])
      writtenBytes += part.length
    }
    host.memory.writeU32(writtenPointer, writtenBytes)
    const end = text.length >= maxLineBytes ? text.length : text.lastIndexOf(10) + 1
    unfinished[descriptor - 1] = text.subarray(end)
    for (const line of text.toString('utf8', 0, end).split('\n'))
      if (line !== '') host.log(descriptor === 1 ? 'info' : 'error', line)
    return errno.ok
  }
}

export function createWasiCalls(host: ProxyWasmInstance): HostCalls {
  const writeNoEntries = (countPointer: number, sizePointer: number): number => {
    host.memory.writeU32(countPointer, 0)
    host.memory.writeU32(sizePointer, 0)
    return errno.ok
  }
  const acceptStandard = (descriptor: number): number =>
    descriptor >>> 0 > 2 ? errno.badDescriptor : errno.ok
  return {
    args_sizes_get: writeNoEntries,
    environ_sizes_get: writeNoEntries,
    args_get: () => errno.ok,
    environ_get: () => errno.ok,
    sched_yield: () => errno.ok,
    clock_time_get(clockId: number, _precision: bigint, pointer: number) {
      if (clockId >>> 0 > lastClockId) return errno.invalid
      host.memory.writeU64(pointer, clockId === 0 ? host.nowNs() : process.hrtime.bigint())
      return errno.ok
    },
    clock_res_get(clockId: number, pointer: number) {
      if (clockId >>> 0 > lastClockId) return errno.invalid
      host.memory.writeU64(pointer, clockId === 0 ? 1_000_000n : 1n)
      return errno.ok
    },
    random_get(pointer: number, sizeBytes: number) {
      host.memory.write(pointer, sizeBytes, randomFillSync)
      return errno.ok
    },
    fd_write: createOutput(host),
    // The standard input is empty.
    fd_read(descriptor: number, _vectors: number, _count: number, readPointer: number) {
      if (descriptor !== 0) return errno.badDescriptor
      host.memory.writeU32(readPointer, 0)
      return errno.ok
    },
    fd_close: acceptStandard,
    // The C library and Go look for opened directories until they get this answer.
    fd_prestat_get: () => errno.badDescriptor,
    fd_fdstat_get(descriptor: number, pointer: number) {
      if (descriptor >>> 0 > 2) return errno.badDescriptor
      const characterDevice = 2
      host.memory.write(pointer, 24, (bytes) => bytes.fill(0).writeUInt8(characterDevice))
      return errno.ok
    },
    fd_fdstat_set_flags: acceptStandard,
    // Go's scheduler ends the program if this fails. No event is reported, and nothing waits.
    poll_oneoff(_subscriptions: number, _events: number, _count: number, countPointer: number) {
      host.memory.writeU32(countPointer, 0)
      return errno.ok
    },
    proc_exit(exitCode: number) {
      throw new ModuleExit(exitCode)
    },
  }
}
