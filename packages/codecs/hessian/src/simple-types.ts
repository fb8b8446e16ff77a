/** The Java types that need no declaration: primitives, boxes and the value classes of the JDK. */
import { declaredDateCodec } from './codecs/dates.ts'
import * as scalars from './codecs/scalars.ts'
import { timeTypes, type TimeTypes } from './codecs/time.ts'
import {
  bigDecimalCodec,
  bigIntegerCodec,
  handleCodec,
  holderCodec,
  stringType,
  textCodec,
  uuidCodec,
  valueType,
} from './codecs/value-classes.ts'
import type { Codec, JavaType } from './java-type.ts'

type TypesOf<Names extends string, Value> = Readonly<Record<Names, JavaType<Value>>>

export type SimpleTypes = TimeTypes &
  TypesOf<'void', void> &
  TypesOf<'boolean' | 'Boolean', boolean> &
  TypesOf<'byte' | 'short' | 'int' | 'float' | 'double', number> &
  TypesOf<'Byte' | 'Short' | 'Integer' | 'Float' | 'Double' | 'atomicInteger', number> &
  TypesOf<'long' | 'Long' | 'bigInteger' | 'atomicLong', bigint> &
  TypesOf<'char' | 'Character' | 'chars' | 'string' | 'bigDecimal', string> &
  TypesOf<'uuid' | 'locale' | 'currency' | 'class', string> &
  TypesOf<'bytes', Uint8Array> &
  TypesOf<'date' | 'sqlDate' | 'sqlTime' | 'sqlTimestamp', Date>

function primitive<Value>(className: string, codec: Codec): JavaType<Value> {
  return { kind: 'primitive', className, codec }
}

function holder<Value>(className: string, fieldName: string, inner: Codec): JavaType<Value> {
  return valueType(className, holderCodec(className, fieldName, inner))
}

const currencyCode = textCodec(/^[A-Z]{3}$/, 'a Java Currency is a code such as "CNY"')

export const simpleTypes: SimpleTypes = {
  void: primitive('void', scalars.voidCodec),
  boolean: primitive('boolean', scalars.booleanCodec),
  byte: primitive('byte', scalars.byteCodec),
  short: primitive('short', scalars.shortCodec),
  int: primitive('int', scalars.intCodec),
  long: primitive('long', scalars.longCodec),
  float: primitive('float', scalars.floatCodec),
  double: primitive('double', scalars.doubleCodec),
  char: primitive('char', scalars.charCodec),
  Boolean: valueType('java.lang.Boolean', scalars.booleanCodec),
  Byte: valueType('java.lang.Byte', handleCodec('Byte', scalars.byteCodec)),
  Short: valueType('java.lang.Short', handleCodec('Short', scalars.shortCodec)),
  Integer: valueType('java.lang.Integer', scalars.intCodec),
  Long: valueType('java.lang.Long', scalars.longCodec),
  Float: valueType('java.lang.Float', handleCodec('Float', scalars.boxedFloatCodec)),
  Double: valueType('java.lang.Double', scalars.doubleCodec),
  Character: valueType('java.lang.Character', scalars.charCodec),
  string: stringType,
  chars: valueType('[C', scalars.stringCodec),
  bytes: valueType('[B', scalars.bytesCodec),
  date: valueType('java.util.Date', declaredDateCodec),
  sqlDate: holder('java.sql.Date', 'value', scalars.dateCodec),
  sqlTime: holder('java.sql.Time', 'value', scalars.dateCodec),
  sqlTimestamp: holder('java.sql.Timestamp', 'value', scalars.dateCodec),
  bigDecimal: valueType('java.math.BigDecimal', bigDecimalCodec),
  bigInteger: valueType('java.math.BigInteger', bigIntegerCodec),
  uuid: valueType('java.util.UUID', uuidCodec),
  locale: valueType(
    'java.util.Locale',
    holderCodec('com.caucho.hessian.io.LocaleHandle', 'value', scalars.stringCodec),
  ),
  currency: holder('java.util.Currency', 'currencyCode', currencyCode),
  class: holder('java.lang.Class', 'name', scalars.stringCodec),
  atomicInteger: holder('java.util.concurrent.atomic.AtomicInteger', 'value', scalars.intCodec),
  atomicLong: holder('java.util.concurrent.atomic.AtomicLong', 'value', scalars.longCodec),
  ...timeTypes,
}

const typesByClassName = new Map<string, JavaType>(
  Object.values(simpleTypes).map((type) => [type.className, type]),
)

/** Returns the type of a primitive or of a value class of the JDK, given its `Class.getName()`. */
export function findSimpleJavaType(className: string): JavaType | undefined {
  return typesByClassName.get(className)
}
