/**
 * File descriptors of sockets: passing them to another process, and the socket options that Node
 * lacks. This is the only file that uses `node:ffi` or a socket's undocumented `_handle`. The
 * structure layouts are those of 64-bit little-endian Linux. No call blocks.
 */
import type * as ffiModule from 'node:ffi'
import { closeSync } from 'node:fs'
import type { Server, Socket } from 'node:net'
import { getSystemErrorName } from 'node:util'
import { messageOf } from '@settee/kit/internal'

/** Each method throws an error whose `code` is the name of the system error, such as `EPERM`. */
export interface Descriptors {
  /** -1 if the socket is closed. */
  descriptorOf(socket: Socket | Server): number
  /** The number of bytes of the socket's running write that the kernel has not yet accepted. */
  countUnsent(socket: Socket): number
  duplicate(fd: number): number
  /** Opens a unix connection that libuv never reads, because a plain read discards descriptors. */
  connectUnix(path: string): number
  /** The process at the other end of a unix connection. `pid` is 0 in another pid namespace. */
  readPeer(fd: number): { pid: number; uid: number }
  /** Sends one byte with at most {@link maxDescriptors}. Returns false if the peer must read first. */
  send(channel: number, fds: readonly number[]): boolean
  /** Returns the descriptors of one `send`; undefined if none is waiting, `end` after the last. */
  receive(channel: number): number[] | 'end' | undefined
  /** Makes every later `send` of the peer fail. What it has already sent can still be received. */
  stopReceiving(channel: number): void
  /** Ends a connection for every process that has its descriptor. It never throws. */
  shutDown(fd: number): void
  /** Lets a listener accept connections that TPROXY has diverted. Needs CAP_NET_ADMIN. */
  setTransparent(fd: number, isIpv6: boolean): void
  /** The address that a connection had before REDIRECT. */
  readOriginalDestination(fd: number, isIpv6: boolean): { host: string; port: number }
}

export type DescriptorSupport =
  | { readonly descriptors: Descriptors; readonly problem?: undefined }
  | { readonly descriptors?: undefined; readonly problem: string }

/** The kernel's SCM_MAX_FD. */
export const maxDescriptors = 253

let support: DescriptorSupport | undefined

/** Returns the system calls, or the reason why this process cannot use them. */
export function probeDescriptors(): DescriptorSupport {
  return (support ??= load())
}

/**
 * Makes `destroy` reset the connection. Unlike `resetAndDestroy`, it also works with TLS, whose
 * missing closing message is no error to many peers, including Node.
 */
export function resetOnDestroy(socket: Socket): void {
  // Node never closes a socket that is reset while it shuts down, and then its data is complete.
  if (socket.destroyed || socket.connecting || socket.writableEnded) return
  const handle = (socket as { _handle?: TcpHandle | null })['_handle']
  const tcp = handle?.['_parent'] ?? handle
  if (tcp?.reset !== undefined) tcp.close = tcp.reset
}

/** The handle of a TLS socket has that of its connection as the parent. */
interface TcpHandle {
  readonly _parent?: TcpHandle
  readonly reset?: (onClosed: () => void) => void
  close: (onClosed: () => void) => void
}

type Ffi = typeof ffiModule
type Libc = Record<keyof typeof signatures, (...values: unknown[]) => number | bigint>
type WithHandle = { readonly _handle?: { fd: number; writeQueueSize: number } | null }

const signatures = {
  __errno_location: { return: 'pointer' },
  socket: { arguments: ['i32', 'i32', 'i32'], return: 'i32' },
  connect: { arguments: ['i32', 'pointer', 'u32'], return: 'i32' },
  shutdown: { arguments: ['i32', 'i32'], return: 'i32' },
  fcntl: { arguments: ['i32', 'i32', 'i32'], return: 'i32' },
  sendmsg: { arguments: ['i32', 'pointer', 'i32'], return: 'i64' },
  recvmsg: { arguments: ['i32', 'pointer', 'i32'], return: 'i64' },
  setsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'u32'], return: 'i32' },
  getsockopt: { arguments: ['i32', 'i32', 'i32', 'pointer', 'pointer'], return: 'i32' },
} as const

const level = { ip: 0, socket: 1, ipv6: 41 }
const optionName = {
  peerCredentials: 17,
  transparent: 19,
  transparent6: 75,
  originalDestination: 80,
}
const messageFlag = { truncated: 0x8, dontWait: 0x40, noSignal: 0x4000, closeOnExec: 0x4000_0000 }
const duplicateCommand = 1030
const unixFamily = 1
/** SOCK_STREAM, SOCK_NONBLOCK and SOCK_CLOEXEC. */
const streamType = 0x1 | 0x800 | 0x8_0000
const maxPathBytes = 107
/** Where the parts of a message lie in one buffer: msghdr, iovec, the data byte, and cmsghdr. */
const offset = { vector: 56, data: 72, control: 80, fds: 96 }

function load(): DescriptorSupport {
  if (process.platform !== 'linux' || !['x64', 'arm64'].includes(process.arch)) {
    return { problem: `it needs 64-bit Linux, and this is ${process.platform} on ${process.arch}` }
  }
  // Hides the warning that the module is experimental, on which an operator cannot act.
  // oxlint-disable-next-line typescript/unbound-method
  const { emitWarning } = process
  process.emitWarning = () => {}
  try {
    const ffi = process.getBuiltinModule('node:ffi') as Ffi | undefined
    if (ffi === undefined) return { problem: `Node ${process.version} has no module node:ffi` }
    return { descriptors: new LinuxDescriptors(ffi) }
  } catch (error) {
    return { problem: `node:ffi cannot be used: ${messageOf(error)}` }
  } finally {
    process.emitWarning = emitWarning
  }
}

class LinuxDescriptors implements Descriptors {
  readonly #libc: Libc
  readonly #readErrno: () => number
  /** Contains pointers into itself, so it has its own memory, which never moves. */
  readonly #message = Buffer.from(new ArrayBuffer(offset.fds + 4 * (maxDescriptors + 1)))
  readonly #messageAddress: bigint

  constructor(ffi: Ffi) {
    this.#libc = ffi.dlopen(null, signatures).functions as unknown as Libc
    const errnoAddress = this.#libc['__errno_location']() as bigint
    this.#readErrno = () => ffi.getInt32(errnoAddress)
    this.#messageAddress = ffi.getRawPointer(this.#message)
  }

  descriptorOf(socket: Socket | Server): number {
    return (socket as WithHandle)['_handle']?.fd ?? -1
  }

  countUnsent(socket: Socket): number {
    return (socket as WithHandle)['_handle']?.writeQueueSize ?? 0
  }

  duplicate(fd: number): number {
    return this.#check('fcntl', this.#libc.fcntl(fd, duplicateCommand, 3))
  }

  connectUnix(path: string): number {
    if (Buffer.byteLength(path) > maxPathBytes) throw systemError('connect', 'ENAMETOOLONG')
    const address = Buffer.alloc(maxPathBytes + 3)
    address.writeUInt16LE(unixFamily)
    address.write(path, 2)
    const fd = this.#check('socket', this.#libc.socket(unixFamily, streamType, 0))
    try {
      this.#check('connect', this.#libc.connect(fd, address, address.length))
      return fd
    } catch (error) {
      closeSync(fd)
      throw error
    }
  }

  readPeer(fd: number): { pid: number; uid: number } {
    const value = this.#readOption(fd, level.socket, optionName.peerCredentials)
    return { pid: value.readInt32LE(0), uid: value.readUInt32LE(4) }
  }

  send(channel: number, fds: readonly number[]): boolean {
    const controlBytes = fds.length === 0 ? 0 : 16 + 4 * fds.length
    const message = this.#prepareMessage((controlBytes + 7) & ~7)
    message.writeUInt32LE(controlBytes, offset.control)
    message.writeInt32LE(level.socket, offset.control + 8)
    // SCM_RIGHTS.
    message.writeInt32LE(1, offset.control + 12)
    for (const [index, fd] of fds.entries()) message.writeInt32LE(fd, offset.fds + 4 * index)
    const flags = messageFlag.dontWait | messageFlag.noSignal
    const result = this.#libc.sendmsg(channel, this.#messageAddress, flags)
    return this.#check('sendmsg', result, 'EAGAIN') > 0
  }

  receive(channel: number): number[] | 'end' | undefined {
    const message = this.#prepareMessage(this.#message.length - offset.control)
    const flags = messageFlag.dontWait | messageFlag.closeOnExec
    const result = this.#libc.recvmsg(channel, this.#messageAddress, flags)
    const size = this.#check('recvmsg', result, 'EAGAIN')
    if (size <= 0) return size === 0 ? 'end' : undefined
    const hasControl = message.readUInt32LE(40) > 0
    const length = hasControl ? (message.readUInt32LE(offset.control) - 16) / 4 : 0
    const fds = Array.from({ length }, (_, index) => message.readInt32LE(offset.fds + 4 * index))
    if ((message.readInt32LE(48) & messageFlag.truncated) === 0) return fds
    // The kernel drops the descriptors that exceed the limit of open files.
    for (const fd of fds) closeSync(fd)
    throw systemError('recvmsg', 'EMFILE')
  }

  stopReceiving(channel: number): void {
    this.#check('shutdown', this.#libc.shutdown(channel, 0), 'ENOTCONN')
  }

  shutDown(fd: number): void {
    this.#libc.shutdown(fd, 2)
  }

  setTransparent(fd: number, isIpv6: boolean): void {
    const option = isIpv6
      ? [level.ipv6, optionName.transparent6]
      : [level.ip, optionName.transparent]
    this.#check('setsockopt', this.#libc.setsockopt(fd, ...option, Int32Array.of(1), 4))
  }

  readOriginalDestination(fd: number, isIpv6: boolean): { host: string; port: number } {
    const value = this.#readOption(
      fd,
      isIpv6 ? level.ipv6 : level.ip,
      optionName.originalDestination,
    )
    const port = value.readUInt16BE(2)
    if (!isIpv6) return { host: value.subarray(4, 8).join('.'), port }
    const groups = value.toString('hex', 8, 24).replaceAll(/.{4}(?!$)/g, '$&:')
    // A URL gives the shortest form, which Node also uses for socket addresses.
    return { host: new URL(`http://[${groups}]`).hostname.slice(1, -1), port }
  }

  #readOption(fd: number, optionLevel: number, name: number): Buffer {
    const value = Buffer.alloc(28)
    const size = Uint32Array.of(value.length)
    this.#check('getsockopt', this.#libc.getsockopt(fd, optionLevel, name, value, size))
    return value
  }

  #prepareMessage(controlBytes: number): Buffer {
    const message = this.#message.fill(0)
    const point = (at: number, target: number): number =>
      message.writeBigUInt64LE(this.#messageAddress + BigInt(target), at)
    point(16, offset.vector)
    message.writeUInt32LE(1, 24)
    point(32, offset.control)
    message.writeUInt32LE(controlBytes, 40)
    point(offset.vector, offset.data)
    message.writeUInt32LE(1, offset.vector + 8)
    return message
  }

  /** Returns -1 for the error `toleratedCode`. */
  #check(call: string, result: number | bigint, toleratedCode?: string): number {
    if (result >= 0) return Number(result)
    const code = getSystemErrorName(-this.#readErrno())
    if (code === toleratedCode) return -1
    throw systemError(call, code)
  }
}

function systemError(syscall: string, code: string): Error {
  return Object.assign(new Error(`${syscall} ${code}`), { code, syscall })
}
