/** Reads the declarations in a class file (JVM specification, chapter 4). Code is skipped. */
import { badInput } from '../errors.ts'
import { classUse, parseSignature } from './signature.ts'
import type { Signature, TypeParameter, TypeUse } from './signature.ts'

export const accessFlags = {
  public: 0x1,
  static: 0x8,
  final: 0x10,
  /** On a field. */
  transient: 0x80,
  interface: 0x200,
  abstract: 0x400,
  /** Also set on every bridge method. */
  synthetic: 0x1000,
  annotation: 0x2000,
  enum: 0x4000,
} as const

/** The start of a class file, which is much cheaper to read than the members. */
export interface ClassHeader {
  readonly name: string
  readonly flags: number
  /** The superclass, then the interfaces. */
  readonly parentNames: readonly string[]
}

export interface ClassFile extends ClassHeader {
  readonly typeParameters: readonly TypeParameter[]
  readonly parents: readonly TypeUse[]
  readonly fields: readonly Member[]
  readonly methods: readonly Member[]
  readonly isDeprecated: boolean
}

export interface Member {
  readonly name: string
  readonly flags: number
  readonly typeParameters: readonly TypeParameter[]
  /** The type of a field or the result of a method. */
  readonly type: TypeUse
  readonly parameters: readonly TypeUse[]
  readonly erasedParameters: readonly TypeUse[]
  /** Undefined unless the compiler recorded all names. */
  readonly parameterNames: readonly string[] | undefined
  readonly exceptionNames: readonly string[]
  readonly isDeprecated: boolean
}

/** @throws SETTEE_CONTRACT_BAD_INPUT. */
export function readClassHeader(bytes: Buffer, origin: string): ClassHeader {
  return refuseMalformed(origin, () => new ClassReader(bytes).readHeader())
}

/** @throws SETTEE_CONTRACT_BAD_INPUT. */
export function readClassFile(bytes: Buffer, origin: string): ClassFile {
  return refuseMalformed(origin, () => new ClassReader(bytes).readClass())
}

function refuseMalformed<Result>(origin: string, read: () => Result): Result {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof RangeError)) throw error
    const problem = 'code' in error ? 'it is cut off' : error.message
    throw badInput(origin, `it is not a valid class file (${problem}); compile it again`)
  }
}

/** The sizes of constants in bytes, by tag. Tag 1 is a text, which has its own length. */
const constantSizes = [0, 0, 0, 4, 4, 8, 8, 2, 2, 4, 4, 4, 4, 0, 0, 3, 2, 4, 4, 2, 2]

/** Matched by simple name, because at least ten libraries declare these annotations. */
const nonNullAnnotation = /[/$](NotNull|NonNull|Nonnull|NotEmpty|NotBlank);$/
const nullableAnnotation = /[/$](Nullable|CheckForNull);$/

/** The offsets of attributes by name. */
type Attributes = ReadonlyMap<string, number>

class ClassReader {
  readonly #bytes: Buffer
  readonly #constantOffsets: number[] = []
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  readHeader(): ClassHeader {
    if (this.#u4() !== 0xcafe_babe) throw new RangeError('it does not begin with CAFEBABE')
    this.#at += 4
    for (let index = 1, count = this.#u2(); index < count; index++) {
      this.#constantOffsets[index] = this.#at
      const tag = this.#u1()
      const sizeBytes = tag === 1 ? this.#u2() : constantSizes[tag]
      if (tag !== 1 && !sizeBytes) throw new RangeError(`a constant has the unknown tag ${tag}`)
      this.#at += sizeBytes!
      // A long or a double takes two places.
      if (tag === 5 || tag === 6) index++
    }
    const flags = this.#u2()
    const name = this.#className(this.#u2())
    const superclass = this.#u2()
    const indexes = [superclass, ...this.#list(() => this.#u2())].filter((index) => index !== 0)
    return { name, flags, parentNames: indexes.map((index) => this.#className(index)) }
  }

  readClass(): ClassFile {
    const header = this.readHeader()
    const fields = this.#list(() => this.#readMember())
    const methods = this.#list(() => this.#readMember())
    const attributes = this.#readAttributes()
    if (this.#at > this.#bytes.length) throw new RangeError('it is cut off')
    const signature = this.#readSignature(attributes)
    const parents = signature?.types ?? header.parentNames.map((name) => classUse(name))
    this.#applyAnnotations(attributes, undefined, parents)
    return {
      ...header,
      typeParameters: signature?.typeParameters ?? [],
      parents,
      fields,
      methods,
      isDeprecated: attributes.has('Deprecated'),
    }
  }

  #readMember(): Member {
    const flags = this.#u2()
    const name = this.#text(this.#u2())
    const descriptor = this.#text(this.#u2())
    const erased = parseSignature(descriptor)
    const attributes = this.#readAttributes()
    const generic = this.#readSignature(attributes)
    // The generic signature of a constructor omits the parameters that the compiler adds.
    const isComplete = generic?.parameters.length === erased.parameters.length
    const { typeParameters, parameters, types } = isComplete ? generic : parseSignature(descriptor)
    this.#applyAnnotations(attributes, types[0]!, parameters)
    const names = this.#visit(attributes, 'MethodParameters', () =>
      Array.from({ length: this.#u1() }, () => this.#u4() >>> 16),
    )
    const hasNames = names?.length === parameters.length && !names.includes(0)
    const readExceptions = (): string[] => this.#list(() => this.#className(this.#u2()))
    return {
      name,
      flags,
      typeParameters,
      type: types[0]!,
      parameters,
      erasedParameters: erased.parameters,
      parameterNames: hasNames ? names.map((index) => this.#text(index)) : undefined,
      exceptionNames: this.#visit(attributes, 'Exceptions', readExceptions) ?? [],
      isDeprecated: attributes.has('Deprecated'),
    }
  }

  /** For a class, `parameters` are its parents. */
  #applyAnnotations(
    attributes: Attributes,
    type: TypeUse | undefined,
    parameters: readonly TypeUse[],
  ): void {
    const annotate = (target: TypeUse | undefined): void => {
      const isNullable = this.#readAnnotation(0)
      if (target !== undefined && isNullable !== undefined) target.isNullable ||= isNullable
    }
    for (const prefix of ['RuntimeVisible', 'RuntimeInvisible']) {
      this.#visit(attributes, `${prefix}Annotations`, () => this.#list(() => annotate(type)))
      this.#visit(attributes, `${prefix}ParameterAnnotations`, () => {
        for (let index = 0, count = this.#u1(); index < count; index++) {
          this.#list(() => annotate(parameters[index]))
        }
      })
      this.#visit(attributes, `${prefix}TypeAnnotations`, () =>
        this.#list(() => annotate(this.#readTarget(type, parameters))),
      )
    }
  }

  /** The type that a type annotation is on; undefined for a bound, the receiver or an exception. */
  #readTarget(type: TypeUse | undefined, parameters: readonly TypeUse[]): TypeUse | undefined {
    const kind = this.#u1()
    let target = kind === 0x13 || kind === 0x14 ? type : undefined
    if (kind === 0x16) target = parameters[this.#u1()]
    // The superclass has the index 65535, and the first interface 0.
    else if (kind === 0x10) target = parameters[(this.#u2() + 1) & 0xffff]
    else if (kind <= 0x01) this.#at += 1
    else if (kind <= 0x12 || kind === 0x17) this.#at += 2
    for (let remaining = this.#u1(); remaining > 0; remaining--) {
      const [step, index] = [this.#u1(), this.#u1()]
      // Step 1 leads from an enclosing class to its inner class, which are one `TypeUse`.
      if (step !== 1) target = target?.parts[index]
    }
    return target
  }

  /** Whether the annotation allows null; undefined if it is about something else. */
  #readAnnotation(depth: number): boolean | undefined {
    const name = this.#text(this.#u2())
    const elements = this.#list(() => {
      const element = this.#text(this.#u2())
      this.#skipValue(depth)
      return element
    })
    if (nullableAnnotation.test(name)) return true
    // `@NotNull(groups = Update.class)` and `@Nonnull(when = MAYBE)` do not always hold.
    const isConditional = elements.includes('groups') || elements.includes('when')
    return nonNullAnnotation.test(name) && !isConditional ? false : undefined
  }

  #skipValue(depth: number): void {
    if (depth > 64) throw new RangeError('an annotation has more than 64 levels')
    const tag = String.fromCodePoint(this.#u1())
    if (tag === '@') this.#readAnnotation(depth + 1)
    else if (tag === '[') this.#list(() => this.#skipValue(depth + 1))
    else this.#at += tag === 'e' ? 4 : 2
  }

  #readSignature(attributes: Attributes): Signature | undefined {
    return this.#visit(attributes, 'Signature', () => parseSignature(this.#text(this.#u2())))
  }

  #readAttributes(): Attributes {
    return new Map(
      this.#list(() => {
        const name = this.#text(this.#u2())
        const sizeBytes = this.#u4()
        this.#at += sizeBytes
        return [name, this.#at - sizeBytes] as const
      }),
    )
  }

  /** Runs `read` at the start of an attribute, if the attribute exists. */
  #visit<Result>(attributes: Attributes, name: string, read: () => Result): Result | undefined {
    const [start, resumeAt] = [attributes.get(name), this.#at]
    if (start === undefined) return undefined
    this.#at = start
    const result = read()
    this.#at = resumeAt
    return result
  }

  #className(index: number): string {
    return this.#text(this.#bytes.readUInt16BE(this.#findConstant(index, 7))).replaceAll('/', '.')
  }

  /** Modified UTF-8 encodes each UTF-16 code unit by itself, and the zero with two bytes. */
  #text(index: number): string {
    const start = this.#findConstant(index, 1) + 2
    const text = this.#bytes.toString('latin1', start, start + this.#bytes.readUInt16BE(start - 2))
    return text.replaceAll(
      /[\xC0-\xDF][\x80-\xBF]|[\xE0-\xEF][\x80-\xBF]{2}|[\x80-\xFF]/g,
      (unit) => {
        if (unit.length === 1) throw new RangeError('a name is not modified UTF-8')
        let code = unit.codePointAt(0)! & (unit.length === 2 ? 0x1f : 0x0f)
        for (const next of unit.slice(1)) code = (code << 6) | (next.codePointAt(0)! & 0x3f)
        return String.fromCodePoint(code)
      },
    )
  }

  #findConstant(index: number, tag: number): number {
    const offset = this.#constantOffsets[index]
    if (offset !== undefined && this.#bytes[offset] === tag) return offset + 1
    throw new RangeError(`constant ${index} is missing or has the wrong tag`)
  }

  #list<Item>(read: () => Item): Item[] {
    return Array.from({ length: this.#u2() }, read)
  }

  #u1(): number {
    return this.#bytes.readUInt8(this.#at++)
  }

  #u2(): number {
    return this.#bytes.readUInt16BE((this.#at += 2) - 2)
  }

  #u4(): number {
    return this.#bytes.readUInt32BE((this.#at += 4) - 4)
  }
}
