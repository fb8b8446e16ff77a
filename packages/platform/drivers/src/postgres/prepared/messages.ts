/** Encodes messages of the extended query protocol, so that a pipeline takes one write. */

/** A parameter in text form, or in binary form if it is a buffer. */
export type WireValue = string | Buffer | null

function encode(type: string, body: string): Buffer {
  const message = Buffer.from(`${type}\0\0\0\0${body}`)
  message.writeInt32BE(message.length - 1, 1)
  return message
}

export const encodeParse = (name: string, text: string): Buffer =>
  encode('P', `${name}\0${text}\0\0\0`)
export const encodeDescribe = (name: string): Buffer => encode('D', `S${name}\0`)
export const encodeClose = (name: string): Buffer => encode('C', `S${name}\0`)
export const describePortal: Buffer = encode('D', 'P\0')
export const execute: Buffer = encode('E', '\0\0\0\0\0')
export const sync: Buffer = encode('S', '')

/** Binds the unnamed portal, with results in text form. `name` must be ASCII. */
export function encodeBind(name: string, values: readonly WireValue[]): Buffer {
  let size = 13 + name.length + 6 * values.length
  for (const value of values) if (value !== null) size += Buffer.byteLength(value)
  const message = Buffer.allocUnsafe(size)
  let offset = message.write(`B\0\0\0\0\0${name}\0`, 'latin1')
  message.writeInt32BE(size - 1, 1)
  offset = message.writeUInt16BE(values.length, offset)
  for (const value of values) offset = message.writeInt16BE(Buffer.isBuffer(value) ? 1 : 0, offset)
  offset = message.writeUInt16BE(values.length, offset)
  for (const value of values) {
    const start = offset + 4
    const length =
      typeof value === 'string' ? message.write(value, start) : value?.copy(message, start)
    offset = message.writeInt32BE(length ?? -1, offset) + (length ?? 0)
  }
  message.writeInt16BE(0, offset)
  return message
}

/** Runs a statement that has no parameters and no rows. */
export function encodeCommand(text: string): Buffer {
  return Buffer.concat([encodeParse('', text), encodeBind('', []), execute])
}
