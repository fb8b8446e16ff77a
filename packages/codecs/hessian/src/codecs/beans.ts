/** The codecs of beans, of fields that hold one of several beans, and of enums. */
import { quote, refuse, Refusal, within } from '../errors.ts'
import {
  isNullableJavaType,
  resolveJavaType,
  type Codec,
  type JavaFields,
  type JavaType,
} from '../java-type.ts'
import type { ClassDefinition } from '../stream/class-definition.ts'
import { classNameIn, Token } from '../stream/dialect.ts'
import type { Input } from '../stream/input.ts'
import { OutputClass } from '../stream/output-class.ts'
import type { Output } from '../stream/output.ts'
import {
  createFieldAccess,
  readField,
  type Bean,
  type Field,
  type FieldAccess,
} from './field-access.ts'
import { addOrigin, identifyJavaBean } from './origins.ts'
import { stringCodec } from './scalars.ts'

/**
 * Returns the value of a field that the sender's class lacks, or undefined if there is none. Java
 * would read a missing primitive as 0, which turns a renamed amount into a valid one.
 */
export function fallbackOf(type: JavaType): null | undefined {
  return isNullableJavaType(type) ? null : undefined
}

export function missingField(name: string): unknown {
  return within(new Refusal('is missing; if it is optional, declare it with java.nullable()'), name)
}

export class BeanCodec implements Codec {
  #class: OutputClass
  readonly #types: JavaFields
  #isTagged = false
  /** The codec of the same class with `$class`, or without it if this one is tagged. */
  #counterpart: BeanCodec | undefined
  #fields: readonly Field[] = []
  /** Created on first use, when lazy types can be resolved. */
  #access: FieldAccess | undefined
  /** Whether other classes with the same fields are accepted, as they may be subclasses. */
  readonly #isOpen: boolean

  /** A `final` bean has no subclasses, and needs all its fields. */
  constructor(className: string, fieldTypes: JavaFields, mode: 'plain' | 'final') {
    this.#class = new OutputClass(className, Object.keys(fieldTypes))
    this.#types = fieldTypes
    this.#isOpen = mode !== 'final'
  }

  /** Returns the codec whose beans have `$class`. */
  toTagged(): BeanCodec {
    if (this.#counterpart !== undefined) return this.#counterpart
    const tagged = new BeanCodec(this.#class.className, this.#types, 'plain')
    tagged.#class = this.#class
    tagged.#isTagged = true
    tagged.#counterpart = this
    return (this.#counterpart = tagged)
  }

  #compile(): FieldAccess {
    this.#fields = Object.entries(this.#types).map(([name, type]) => ({
      name,
      codec: resolveJavaType(type).codec,
      isNullable: isNullableJavaType(type),
      fallback: this.#isOpen ? fallbackOf(type) : undefined,
    }))
    const tag = this.#isTagged ? this.#class.className : undefined
    return (this.#access = createFieldAccess(this.#fields, tag))
  }

  read(input: Input): unknown {
    const token = input.peek()
    const shared = input.readShared(token, this)
    if (shared !== undefined) return shared
    const access = this.#access ?? this.#compile()
    if (token !== Token.object) return this.#readMap(input, access.create())
    const definition = input.openObject()
    const plan = definition.planOwner === this ? definition.plan : this.#plan(input, definition)
    const bean = access.create()
    const first = this.#counterpart && input.findValue(input.slot, this.#counterpart)
    if (first !== undefined) addOrigin(bean, { firstReading: first as Bean })
    input.remember(input.slot, this, bean)
    access.read(input, plan, bean)
    input.close()
    return bean
  }

  #plan(input: Input, definition: ClassDefinition): readonly number[] {
    const { className, fieldNames } = definition
    const expected = classNameIn(input.dialect, this.#class.className)
    const plan = fieldNames.map(() => -1)
    // A name occurs twice if a subclass hides a field. The field of the subclass comes first,
    // except in hessian-lite, which reverses the fields.
    const positions = this.#fields.map(({ name }) =>
      input.dialect === 'dubbo' ? fieldNames.lastIndexOf(name) : fieldNames.indexOf(name),
    )
    const isSubclass = this.#isOpen && !definition.isThrowable && !positions.includes(-1)
    if (classNameIn(input.dialect, className) !== expected && !isSubclass) {
      throw new Refusal(
        `is an object of class ${quote(className)}, but ${quote(expected)} was expected`,
      )
    }
    for (const [index, { name, fallback }] of this.#fields.entries()) {
      const position = positions[index] as number
      if (position >= 0) plan[position] = index
      else if (fallback === undefined) throw missingField(name)
    }
    definition.planOwner = this
    definition.plan = plan
    return plan
  }

  /** Java also accepts a map for a bean, and callers without the class send one. */
  #readMap(input: Input, bean: Bean): Bean {
    if (input.peek() !== Token.map || !this.#isOpen) {
      throw input.mismatch(`an object of class ${quote(this.#class.className)}`)
    }
    input.openMap()
    input.remember(input.slot, this, bean)
    while (input.hasNext()) {
      const field = this.#fields[this.#class.fieldNames.indexOf(stringCodec.read(input) as string)]
      if (field === undefined) input.skip()
      else readField(input, field, bean)
    }
    input.close()
    for (const { name } of this.#fields) if (bean[name] === undefined) throw missingField(name)
    return bean
  }

  write(output: Output, value: unknown): void {
    if (!isBean(value)) throw refuse(value, `a ${quote(this.#class.className)} is an object`)
    if (value.$class !== undefined && value.$class !== this.#class.className) {
      const reason = `the type is ${quote(this.#class.className)}; use java.subclasses()`
      throw within(refuse(value.$class, reason), '$class')
    }
    const identity = this.#counterpart === undefined ? value : identifyJavaBean(value)
    if (!output.writeShared(identity, this.#class)) this.writeUnshared(output, value)
  }

  /** Writes a bean to which nothing else can refer. */
  writeUnshared(output: Output, bean: Bean): void {
    const access = this.#access ?? this.#compile()
    output.openObject(this.#class)
    access.write(output, bean)
    output.closeObject()
  }
}

/** Accepts instances of the application's classes, but no array, Map, Date or Promise. */
function isBean(value: unknown): value is Bean {
  if (typeof value !== 'object' || value === null) return false
  return value.constructor === Object || Object.prototype.toString.call(value) === '[object Object]'
}

/** @param base the codec of values without `$class`, and of classes that are not members. */
export function subclassesCodec(
  baseName: string,
  members: () => readonly JavaType[],
  base?: Codec,
): Codec {
  let codecs: ReadonlyMap<unknown, Codec> | undefined
  const listCodecs = (): ReadonlyMap<unknown, Codec> =>
    (codecs ??= new Map(members().map((member) => [member.className, createMemberCodec(member)])))
  const createMemberCodec = ({ className, codec, names }: JavaType): Codec => {
    if (names !== undefined) return enumObjectCodec(className, names, true)
    return codec === base ? codec : (codec as BeanCodec).toTagged()
  }
  const unknownClass = (className: unknown): unknown => {
    const names = [...listCodecs().keys()].join(', ')
    const reason = `the declared classes of ${quote(baseName)} are ${names}`
    return within(refuse(className, reason), '$class')
  }
  /** sofa-hessian 3.x names the anonymous class of an enum constant that has a body. */
  const findEnum = (className: unknown): Codec | undefined => {
    const enumName = String(className).replace(/\$\d+$/, '')
    const isEnum = members().some((one) => one.className === enumName && one.names !== undefined)
    return isEnum ? listCodecs().get(enumName) : undefined
  }
  return {
    read(input) {
      const className = input.peekClass()?.className ?? peekClassOfMap(input)
      const codec = listCodecs().get(className) ?? findEnum(className) ?? base
      if (codec !== undefined) return codec.read(input)
      if (className === undefined) throw input.mismatch(`an object of class ${quote(baseName)}`)
      throw unknownClass(className)
    },
    write(output, value) {
      if (!isBean(value)) throw refuse(value, `a ${quote(baseName)} is an object`)
      const codec = value.$class === undefined ? base : listCodecs().get(value.$class)
      if (codec === undefined) throw unknownClass(value.$class)
      codec.write(output, value)
    },
  }
}

/** The codec of an enum constant as `{ name }`. A tagged one also has `$class`. */
export function enumObjectCodec(
  className: string,
  names: readonly string[],
  isTagged: boolean,
): Codec {
  const constant = enumCodec(className, names)
  return {
    read: (input) => ({ ...(isTagged && { $class: className }), name: constant.read(input) }),
    write(output, value) {
      if (!isBean(value)) throw refuse(value, `a ${quote(className)} is an object with a name`)
      constant.write(output, value.name)
    },
  }
}

/** Dubbo's generic calls send a bean as a map with the key `class`. */
const classKeyCodec = new BeanCodec(
  'java.util.Map',
  { class: { kind: 'nullable', className: 'java.lang.String', codec: stringCodec } },
  'plain',
)

function peekClassOfMap(input: Input): unknown {
  const token = input.peek()
  if (token !== Token.map && token !== Token.reference) return undefined
  return (input.lookAhead(classKeyCodec) as Bean).class
}

export function enumCodec(className: string, names: readonly string[]): Codec {
  const outputClass = new OutputClass(className, ['name'])
  // Java writes a constant once and then refers to it. These objects are the identities.
  const constants = new Map<unknown, { name: string }>(names.map((name) => [name, { name }]))
  const find = (name: unknown): { name: string } => {
    const constant = constants.get(name)
    if (constant !== undefined) return constant
    const list = names.slice(0, 20).join(', ') + (names.length > 20 ? ', …' : '')
    throw refuse(name, `the constants of the enum ${quote(className)} are ${list}`)
  }
  const codec: Codec = {
    read(input) {
      const token = input.peek()
      const shared = input.readShared(token, codec)
      if (shared !== undefined) return shared
      // Generic calls send the name alone.
      if (token === Token.string) return find(input.readString()).name
      const definition = input.peekClass()
      const isEnum = definition?.fieldNames.length === 1 && definition.fieldNames[0] === 'name'
      if (!isEnum) throw input.mismatch(`a constant of the enum ${quote(className)}`)
      input.openObject()
      const { name } = find(stringCodec.read(input))
      input.remember(input.slot, codec, name)
      input.close()
      return name
    },
    write(output, value) {
      const constant = find(value)
      if (output.writeShared(constant, codec)) return
      output.openObject(outputClass)
      output.writeString(constant.name)
      output.closeObject()
    },
  }
  return codec
}
