/** The codec of `java.util.EnumSet`, which the libraries of the final format replace with an object. */
import { types } from 'node:util'
import { refuse } from '../errors.ts'
import type { Codec, JavaType } from '../java-type.ts'
import { simpleTypes } from '../simple-types.ts'
import { listCodec } from './collections.ts'
import { SetCodec } from './declared-collections.ts'
import { convertedCodec, valueType } from './value-classes.ts'

export const enumSetClass = 'java.util.EnumSet'

export function enumSetCodec(element: JavaType): Codec {
  const replacement = (className: string, typeKey: string, itemsKey: string, arrayName: string) =>
    convertedCodec<Record<string, unknown>>(
      className,
      {
        [typeKey]: simpleTypes.class,
        [itemsKey]: valueType(arrayName, listCodec(arrayName, element.codec)),
      },
      {
        toValue: (fields) => new Set(fields[itemsKey] as unknown[]),
        toFields(value) {
          if (!types.isSet(value)) throw refuse(value, 'a Java EnumSet is a Set')
          return { [typeKey]: element.className, [itemsKey]: [...value] }
        },
      },
    )
  const codecs = {
    sofa3: new SetCodec('java.util.RegularEnumSet', element.codec),
    sofa4: replacement(
      `${enumSetClass}$SerializationProxy`,
      'elementType',
      'elements',
      '[java.lang.Enum',
    ),
    dubbo: replacement('com.caucho.hessian.io.EnumSetHandler', 'type', 'objects', '[object'),
  }
  return {
    read: (input) => codecs[input.peekClass() === undefined ? 'sofa3' : input.dialect].read(input),
    write: (output, value) => codecs[output.dialect].write(output, value),
  }
}
