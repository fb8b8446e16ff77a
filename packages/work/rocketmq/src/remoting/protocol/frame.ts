/**
 * The frames of RocketMQ's remoting protocol. Both sides send requests on one connection.
 *
 *     | int32 length of the rest | uint8 header format | uint24 header length | header | body |
 *
 * Format 0 is a JSON object. Format 1 is binary:
 *
 *     int16 code, uint8 language, int16 version, int32 opaque, int32 flag, int32 + remark,
 *     int32 + fields, each of which is int16 + name, int32 + value
 */
import { badOption } from '@settee/mq/internal/protocol'
import { wireError, type ByteReader, type ByteWriter } from '@settee/wire/internal'
import { parsePullHeader, parseSendHeader } from './java-headers.ts'

/** The `extFields` of a header. Numbers are strings too. */
export type Fields = Readonly<Record<string, string | undefined>>

/** The part of a request or response that its sender chooses. */
export interface Command {
  /** The request code, or in a response the result. */
  readonly code: number
  readonly remark?: string | undefined
  readonly fields?: Fields | undefined
  /** A list is sent as its concatenation. */
  readonly body?: Uint8Array | readonly Uint8Array[] | undefined
  /** Writes the body straight into the connection's buffer, which saves a copy. */
  readonly writeBody?: ((writer: ByteWriter) => void) | undefined
}

/** How a command is framed. A response has the `opaque` and the format of its request. */
export interface Framing {
  readonly opaque: number
  /** A combination of {@link frameFlags}. */
  readonly flag: number
  readonly isBinary: boolean
}

export interface Frame extends Command, Framing {
  /** Such as `JAVA` or `GO`. */
  readonly language: string
  /** The position of the sender's release in RocketMQ's list of versions. */
  readonly version: number
  readonly remark: string
  readonly fields: Fields
  /** A view into the received chunk. */
  readonly body: Buffer
}

export const frameFlags = { response: 1, oneWay: 2 } as const
/** RocketMQ's limit. */
export const maxFrameBytes = 16 * 2 ** 20
/** Properties of 32 KiB take six times as much if JSON escapes every character. */
const maxHeaderBytes = 256 * 1024
const prefixBytes = 8
/** RocketMQ 5.0.0. Clients send SQL filters only to a broker of at least 4.1.0. */
const ownVersion = 413
const languages = 'JAVA CPP DOTNET PYTHON DELPHI ERLANG RUBY OTHER HTTP GO PHP OMS RUST'.split(' ')
const noFields: Fields = Object.freeze(Object.create(null) as Fields)

/** @throws SETTEE_WIRE_BAD_FRAME, with the first four bytes as text in `details.start`. */
export function frameLength(bytes: Buffer, offset: number, available: number): number {
  if (available < prefixBytes) return 0
  const length = bytes.readUInt32BE(offset) + 4
  if (bytes[offset + 4]! <= 1 && length >= prefixBytes) return length
  throw wireError('SETTEE_WIRE_BAD_FRAME', 'the bytes are not a frame of the remoting protocol', {
    details: { start: bytes.toString('latin1', offset, offset + 4) },
  })
}

/** @throws SETTEE_WIRE_BAD_FRAME, _TRUNCATED. */
export function decodeFrame(reader: ByteReader): Frame {
  reader.skip(4)
  const formatAndLength = reader.u32()
  const headerBytes = formatAndLength & 0xff_ffff
  if (headerBytes > maxHeaderBytes)
    throw badFrame(`has ${headerBytes} bytes, but the limit is ${maxHeaderBytes}`)
  return formatAndLength >>> 24 === 0
    ? decodeJsonFrame(reader, headerBytes)
    : decodeBinaryFrame(reader, headerBytes)
}

function decodeJsonFrame(reader: ByteReader, headerBytes: number): Frame {
  const header = parseHeader(reader.utf8(headerBytes))
  const { code, language, version, opaque = 0, flag = 0, remark } = header
  if (!Number.isInteger(code) || !Number.isInteger(opaque) || !Number.isInteger(flag))
    throw badFrame('has no whole numbers in code, opaque and flag')
  return {
    code: code as number,
    language: typeof language === 'string' ? language : 'OTHER',
    version: typeof version === 'number' ? version : 0,
    opaque: opaque as number,
    flag: flag as number,
    isBinary: false,
    remark: typeof remark === 'string' ? remark : '',
    fields: toFields(header.extFields),
    body: reader.raw(reader.remaining),
  }
}

function parseHeader(text: string): Record<string, unknown> {
  let header: unknown
  try {
    header = parseSendHeader(text) ?? parsePullHeader(text) ?? JSON.parse(text)
  } catch {
    throw badFrame('is not JSON')
  }
  if (typeof header !== 'object' || header === null) throw badFrame('is not a JSON object')
  return header as Record<string, unknown>
}

/** The C++ client sends some numbers without quotes. */
function toFields(extFields: unknown): Fields {
  if (typeof extFields !== 'object' || extFields === null) return noFields
  const fields = extFields as Record<string, unknown>
  for (const name in fields) {
    const value = fields[name]
    if (typeof value === 'string' || value === undefined) continue
    const isScalar = typeof value === 'number' || typeof value === 'boolean'
    fields[name] = isScalar ? String(value) : undefined
  }
  return fields as Fields
}

function decodeBinaryFrame(reader: ByteReader, headerBytes: number): Frame {
  const headerEnd = reader.offset + headerBytes
  const code = reader.i16()
  const language = languages[reader.u8()] ?? 'OTHER'
  const version = reader.i16()
  const opaque = reader.i32()
  const flag = reader.i32()
  const remark = reader.utf8(reader.i32())
  const fieldBytes = reader.i32()
  if (reader.offset + fieldBytes !== headerEnd) throw badFrame('does not end with its fields')
  const fields = Object.create(null) as Record<string, string>
  while (reader.offset < headerEnd) {
    const name = reader.utf8(reader.u16())
    fields[name] = reader.utf8(reader.i32())
  }
  if (reader.offset !== headerEnd) throw badFrame('has a field that reaches into the body')
  const body = reader.raw(reader.remaining)
  return { code, language, version, opaque, flag, isBinary: true, remark, fields, body }
}

function badFrame(problem: string): Error {
  return wireError('SETTEE_WIRE_BAD_FRAME', `the header of a remoting frame ${problem}`)
}

export interface OutgoingFrame extends Framing {
  readonly command: Command
}

export function encodeFrame(writer: ByteWriter, frame: OutgoingFrame): void {
  const start = writer.length
  writer.u32(0)
  writer.u32(0)
  if (frame.isBinary) encodeBinaryHeader(writer, frame)
  else encodeJsonHeader(writer, frame)
  const headerBytes = writer.length - start - prefixBytes
  const { body } = frame.command
  if (body instanceof Uint8Array) writer.raw(body)
  else if (body !== undefined) for (const piece of body) writer.raw(piece)
  frame.command.writeBody?.(writer)
  writer.patchU32(start, writer.length - start - 4)
  writer.patchU32(start + 4, (Number(frame.isBinary) << 24) | headerBytes)
}

function encodeJsonHeader(writer: ByteWriter, { command, opaque, flag }: OutgoingFrame): void {
  const { code, remark, fields } = command
  let text = `{"code":${code},"flag":${flag},"language":"JAVA","opaque":${opaque},"version":${ownVersion}`
  if (remark !== undefined) text += `,"remark":${JSON.stringify(remark)}`
  if (fields !== undefined) text += `,"extFields":${JSON.stringify(fields)}`
  writer.utf8(`${text}}`)
}

function encodeBinaryHeader(writer: ByteWriter, { command, opaque, flag }: OutgoingFrame): void {
  const { code, remark = '', fields = noFields } = command
  writer.u16(code)
  writer.u8(0)
  writer.u16(ownVersion)
  writer.u32(opaque)
  writer.u32(flag)
  writeLongText(writer, remark)
  const fieldsStart = writer.length
  writer.u32(0)
  for (const name in fields) {
    const value = fields[name]
    if (value === undefined) continue
    const nameStart = writer.length
    writer.u16(0)
    writer.patchU16(nameStart, writer.utf8(name))
    writeLongText(writer, value)
  }
  writer.patchU32(fieldsStart, writer.length - fieldsStart - 4)
}

function writeLongText(writer: ByteWriter, text: string): void {
  const start = writer.length
  writer.u32(0)
  writer.patchU32(start, writer.utf8(text))
}

/** @throws SETTEE_MQ_BAD_OPTION if the field is missing. */
export function readText(fields: Fields, name: string): string {
  const text = fields[name]
  if (text === undefined) throw badOption(`the request has no field "${name}"`, name)
  return text
}

/** @throws SETTEE_MQ_BAD_OPTION if the field is no safe integer, or is missing and has no default. */
export function readInteger(fields: Fields, name: string, defaultValue?: number): number {
  if (fields[name] === undefined && defaultValue !== undefined) return defaultValue
  const text = readText(fields, name)
  const value = Number(text)
  if (text !== '' && Number.isSafeInteger(value)) return value
  const shownText = JSON.stringify(text.slice(0, 40))
  throw badOption(`the field "${name}" must be a whole number, not ${shownText}`, name)
}

/** @throws SETTEE_MQ_BAD_OPTION if the body is no JSON object. */
export function decodeJsonBody({ code, body }: Frame): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(body.toString())
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch {
    // Reported below.
  }
  throw badOption(`the body of request ${code} is not a JSON object`)
}

export function encodeJsonBody(value: object): Buffer {
  return Buffer.from(JSON.stringify(value))
}
