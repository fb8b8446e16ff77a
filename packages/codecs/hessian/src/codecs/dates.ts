/** The codec of a declared `java.util.Date`, whose value may be of a subclass in `java.sql`. */
import type { Codec } from '../java-type.ts'
import { Token } from '../stream/dialect.ts'
import { addOrigin, findOrigin } from './origins.ts'
import { dateCodec } from './scalars.ts'
import { holderCodec } from './value-classes.ts'

const subclassCodecs = new Map(
  ['java.sql.Date', 'java.sql.Time', 'java.sql.Timestamp'].map((className) => [
    className as string | undefined,
    holderCodec(className, 'value', dateCodec),
  ]),
)

export const declaredDateCodec: Codec = {
  read(input) {
    if (input.peek() === Token.date) return dateCodec.read(input)
    const className = input.peekClass()?.className ?? ''
    const date = dateCodec.read(input) as Date
    addOrigin(date, { className })
    return date
  },
  write(output, value) {
    // A WeakMap finds nothing for a value that is no object, and `dateCodec` refuses it.
    const codec = subclassCodecs.get(findOrigin(value as object)?.className) ?? dateCodec
    codec.write(output, value)
  },
}
