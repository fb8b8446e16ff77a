/** Classifies Java types, and collects the declarations of all classes that they reach. */
import { findSimpleJavaType } from '@settee/hessian/internal'
import { accessFlags, type ClassFile } from '../class-path/class-file.ts'
import type { ClassPath } from '../class-path/class-path.ts'
import { classNameOf, type TypeUse } from '../class-path/signature.ts'
import { badInput } from '../errors.ts'
import { listFields, type ClassFields, type OwnedField } from './class-fields.ts'
import { findCollectionType, findGuavaContainer, type CollectionType } from './collection-types.ts'
import { bind, listAncestors, mentions, objectUse, toGenericUse } from './generics.ts'
import type { Ancestor, FindClass } from './generics.ts'
import { isJdkClass, isJdkThrowable, jdkEnums, untypedJdkClasses } from './jdk.ts'
import { declarationKeyOf, keyOf, type Declaration, type Instance, type Shape } from './model.ts'
import { Remarks } from './remarks.ts'
import { bindSubclass, listSubclassNames } from './subclasses.ts'

const maxTypeDepth = 16
const maxInstances = 5000
/** The longest chain of classes in which each uses the next. It bounds the recursion. */
const maxOpenDeclarations = 500
/** A class that is not abstract and has more, such as a base of all DTOs, is imported without them. */
const maxOptionalSubclasses = 100
const endlessProblem = 'has type arguments that never end'
/** A `JavaException` has these apart from its `fields`. */
const throwableFields = /^(detailMessage|cause|stackTrace|suppressedExceptions)$/
const untypedShape = { kind: 'object', name: 'java.lang.Object', parts: [] } as const

export interface TypeOptions {
  /** Classes whose values are read and written without a type. */
  readonly untyped: readonly string[]
  readonly hasExactMaps: boolean
  /**
   * The subclasses to leave out, each with the reason. The reader adds those that have a problem.
   * Its result is then incomplete, and a new reader must read everything again.
   */
  readonly omittedSubclasses: Map<string, string>
}

type ClassShape = Omit<Shape, 'isNullable'>
type ClassifyPart = (part: TypeUse) => Shape

export class TypeReader {
  /** What prevents the import, by class name. */
  readonly problems: Map<string, string> = new Map()
  readonly instances: Map<string, Instance> = new Map()
  readonly remarks: Remarks = new Remarks()
  readonly #exceptions = new Map<string, Shape | string>()
  readonly #classPath: ClassPath
  readonly #options: TypeOptions
  readonly #untypedNames: ReadonlySet<string>
  /** By {@link declarationKeyOf}. */
  readonly #declarations = new Map<string, Declaration>()
  readonly #startedKeys = new Set<string>()
  #openDeclarations = 0
  /** The innermost subclass that is being read. A problem only excludes that class. */
  #openSubclass: string | undefined

  constructor(classPath: ClassPath, options: TypeOptions) {
    this.#classPath = classPath
    this.#options = options
    this.#untypedNames = new Set([...untypedJdkClasses, ...options.untyped])
  }

  /** A jar may contain a copy of a JDK class, but the JVM never loads it. */
  readonly #findClass: FindClass = (name) =>
    isJdkClass(name) ? undefined : this.#classPath.find(name)

  /** @param user names the method or field that has the type, for problems. */
  read(use: TypeUse, user: string): Shape {
    const shape = this.#classify(use, user, 0)
    this.#instantiate(shape)
    return shape
  }

  /**
   * Reads a class of a `throws` clause. Returns its name if it has no fields of its own, or if they
   * cannot be imported: the methods still work then, so that does not prevent the import.
   */
  readException(name: string): Shape | string {
    let exception = this.#exceptions.get(name)
    if (exception !== undefined) return exception
    const trial = new TypeReader(this.#classPath, this.#options)
    exception = trial.#declareException(name)
    const [problem] = trial.problems
    if (problem !== undefined) {
      this.remarks.addMessage(
        `the fields of "${name}" are untyped, because "${problem[0]}" ${problem[1]}`,
      )
      exception = name
    } else if (exception !== name) exception = this.#declareException(name)
    this.#exceptions.set(name, exception)
    return exception
  }

  #declareException(className: string): Shape | string {
    if (isJdkClass(className) || this.#untypedNames.has(className)) return className
    const file = this.#classPath.find(className)
    if (file === undefined) {
      this.#report(className, 'is not on the class path')
      return className
    }
    const fields = this.#takeFields(file, listFields(file, this.#findClass))
      .filter(({ name }) => !throwableFields.test(name))
      .map(({ name, type, isDeprecated }) => {
        const shape = this.#classify(type, `${className}.${name}`, 0)
        // Even with --non-null, a field that Java has not set must not hide the exception.
        return { name, shape: { ...shape, isNullable: shape.isNullable ?? true }, isDeprecated }
      })
    if (fields.length === 0) return className
    const { isDeprecated } = file
    const lists = { variables: [], constants: [], subclasses: [] }
    this.#declarations.set(className, {
      kind: 'exception',
      className,
      isDeprecated,
      fields,
      ...lists,
    })
    const shape = { kind: 'declared', name: className, parts: [], isNullable: false } as const
    this.#instantiate(shape)
    return shape
  }

  /** Records a class that is not on the class path, unless the user has declared it untyped. */
  reportMissing(name: string, user: string): void {
    if (this.#untypedNames.has(name)) return
    const problem = isJdkClass(name)
      ? 'is a class of the JDK that has no type in a contract'
      : 'is not on the class path'
    this.#report(name, `${problem} (used by ${user})`)
  }

  #report(name: string, problem: string): Shape {
    if (!this.problems.has(name)) this.problems.set(name, problem)
    const { omittedSubclasses } = this.#options
    if (this.#openSubclass !== undefined && !omittedSubclasses.has(this.#openSubclass)) {
      omittedSubclasses.set(this.#openSubclass, `"${name}" ${this.problems.get(name)}`)
    }
    return { ...untypedShape, isNullable: undefined }
  }

  #withinSubclass<Result>(name: string, read: () => Result): Result {
    const outer = this.#openSubclass
    this.#openSubclass = name
    const result = read()
    this.#openSubclass = outer
    return result
  }

  #classify(use: TypeUse, user: string, depth: number): Shape {
    const { kind, name, isNullable, loss } = use
    if (loss !== undefined) this.remarks.add(loss, user)
    if (kind === 'wildcard') {
      const bound = this.#classify(use.parts[0] ?? objectUse, user, depth)
      return { ...bound, isNullable: bound.isNullable ?? isNullable }
    }
    if (kind === 'primitive') return { kind: 'simple', name, parts: [], isNullable: false }
    if (kind === 'variable') return { kind, name, parts: [], isNullable }
    if (depth > maxTypeDepth || this.problems.has(name)) return this.#report(name, endlessProblem)
    if (findSimpleJavaType(classNameOf(use)) !== undefined) {
      if (name === 'java.sql.Timestamp') this.remarks.add('timestamp', user)
      return { kind: 'simple', name: classNameOf(use), parts: [], isNullable }
    }
    const classifyPart = (part: TypeUse): Shape => this.#classify(part, user, depth + 1)
    if (kind === 'array') return { kind, name, parts: use.parts.map(classifyPart), isNullable }
    const shape =
      this.#classifySpecial(use, user, classifyPart) ??
      this.#classifyDeclared(use, user, classifyPart)
    return { ...shape, isNullable }
  }

  /** Returns undefined for a class that is sent with its own name and fields. */
  #classifySpecial(use: TypeUse, user: string, classifyPart: ClassifyPart): ClassShape | undefined {
    const { name } = use
    if (this.#untypedNames.has(name)) {
      if (!/^java\.lang\.(Object|Void)$/.test(name)) this.remarks.add('untypedClass', user, name)
      return untypedShape
    }
    const ancestors = listAncestors(use, this.#findClass)
    if (ancestors.some((ancestor) => isJdkThrowable(ancestor.use.name))) {
      if (name !== 'java.lang.Throwable') this.remarks.add('exceptionFields', user, name)
      return { kind: 'throwable', name: 'java.lang.Throwable', parts: [] }
    }
    const collection = findCollectionType(ancestors)
    if (collection !== undefined) {
      this.#remarkOnCollectionFields(ancestors[0]!)
      return { ...this.#classifyCollection(collection, user, classifyPart), name }
    }
    const { file } = ancestors[0]!
    const fields = file && listFields(file, this.#findClass)
    const isReplaced = fields?.isReplaced === true && !fields.isProtobuf
    const loss = findGuavaContainer(ancestors) ?? (isReplaced ? 'replacedClass' : undefined)
    if (loss === undefined) return undefined
    this.remarks.add(loss, user, name)
    return untypedShape
  }

  #classifyCollection(
    { kind, parts: uses, isOrdered }: CollectionType,
    user: string,
    classifyPart: ClassifyPart,
  ): Pick<Shape, 'kind' | 'parts'> {
    const parts = uses.map(classifyPart)
    const hasStringKeys = parts[0]!.name === 'java.lang.String' && parts[0]!.isNullable !== true
    if (isOrdered || !hasStringKeys || this.#options.hasExactMaps) return { kind, parts }
    this.remarks.add('plainObject', user)
    return { kind: 'stringMap', parts: parts.slice(1) }
  }

  #remarkOnCollectionFields({ file }: Ancestor): void {
    // Guava's fields hold the items themselves.
    if (file === undefined || file.name.startsWith('com.google.common.')) return
    for (const { owner, name } of listFields(file, this.#findClass).sent) {
      this.remarks.add('collectionField', `${owner}.${name}`)
    }
  }

  #classifyDeclared(use: TypeUse, user: string, classifyPart: ClassifyPart): ClassShape {
    const { name } = use
    const file = this.#findClass(name)
    if (file === undefined) return this.#classifyAbsent(name, user)
    const isConcrete = (file.flags & (accessFlags.abstract | accessFlags.enum)) === 0
    const hasSubclasses = isConcrete && this.#listSubclasses(file).length > 0
    return this.#toShape(use, file, hasSubclasses, classifyPart)
  }

  #classifyAbsent(className: string, user: string): ClassShape {
    const constants = jdkEnums.get(className)
    if (constants === undefined) {
      this.reportMissing(className, user)
      return untypedShape
    }
    if (!this.#declarations.has(className)) {
      const lists = { variables: [], fields: [], constants, subclasses: [] }
      this.#declarations.set(className, { kind: 'enum', className, isDeprecated: false, ...lists })
    }
    return { kind: 'declared', name: className, parts: [] }
  }

  #toShape(
    { name, parts: typeArguments }: TypeUse,
    file: ClassFile,
    hasSubclasses: boolean,
    classifyPart: ClassifyPart,
  ): ClassShape {
    const key = declarationKeyOf({ name, hasSubclasses })
    const { variables } = this.#declarations.get(key) ?? this.#declare(file, hasSubclasses)
    const bindings = bind(file.typeParameters, typeArguments)
    const parts = variables.map((variable) => classifyPart(bindings.get(variable)!))
    return { kind: 'declared', name, parts, hasSubclasses }
  }

  #declare(file: ClassFile, hasSubclasses: boolean): Declaration {
    const { name: className, flags, isDeprecated } = file
    let kind: Declaration['kind'] = hasSubclasses ? 'withSubclasses' : 'bean'
    if ((flags & accessFlags.abstract) !== 0) kind = 'subclasses'
    if ((flags & accessFlags.enum) !== 0) kind = 'enum'
    const fields = kind === 'bean' ? this.#takeFields(file, listFields(file, this.#findClass)) : []
    const members = kind === 'subclasses' || hasSubclasses ? this.#bindMembers(file) : []
    const types = [...fields.map(({ type }) => type), ...members]
    const declaration: Declaration = {
      kind,
      className,
      isDeprecated,
      variables: file.typeParameters
        .map(({ name }) => name)
        .filter((name) => types.some((type) => mentions(type, [name]))),
      fields: [],
      constants: file.fields.filter((one) => one.flags & accessFlags.enum).map(({ name }) => name),
      subclasses: [],
    }
    // It is registered before its parts are read, because they may refer to it.
    this.#declarations.set(declarationKeyOf({ name: className, hasSubclasses }), declaration)
    if (++this.#openDeclarations > maxOpenDeclarations) throw tooManyTypes(className)
    for (const field of fields) {
      const shape = this.#classify(field.type, `${className}.${field.name}`, 0)
      declaration.fields.push({ name: field.name, shape, isDeprecated: field.isDeprecated })
    }
    for (const member of members) {
      const read = (): Shape => this.#readMember(member, className)
      const isBase = member.name === className
      declaration.subclasses.push(isBase ? read() : this.#withinSubclass(member.name, read))
    }
    this.#openDeclarations--
    return declaration
  }

  /** Returns the fields that are sent, and reports the others. */
  #takeFields({ name }: ClassFile, fields: ClassFields): readonly OwnedField[] {
    if (fields.isProtobuf) {
      this.#report(name, 'is a protobuf message; import its .proto file instead')
      return []
    }
    if (fields.missingParent !== undefined) {
      this.reportMissing(fields.missingParent, name)
      this.remarks.addMessage(
        `the fields that "${name}" inherits from "${fields.missingParent}" are left out`,
      )
    }
    for (const one of fields.transient)
      this.remarks.add('transientField', `${one.owner}.${one.name}`)
    for (const one of fields.hidden) {
      this.remarks.add('hiddenField', `${one.owner}.${one.name}`, `in ${name}`)
    }
    return fields.sent
  }

  /** The subclasses that are imported. The others get a remark. */
  #listSubclasses(file: ClassFile): string[] {
    const names = listSubclassNames(this.#classPath, file, this.#findClass)
    if ((file.flags & accessFlags.abstract) === 0 && names.length > maxOptionalSubclasses) {
      const reason = `it has more than ${maxOptionalSubclasses}`
      this.remarks.add('omittedSubclass', `all of ${file.name}`, reason)
      return []
    }
    return names.filter((name) => {
      const reason = this.#options.omittedSubclasses.get(name)
      if (reason !== undefined) this.remarks.add('omittedSubclass', name, reason)
      return reason === undefined
    })
  }

  /** The classes that a value of `file` may have, in terms of its type variables. */
  #bindMembers(file: ClassFile): TypeUse[] {
    const members = this.#listSubclasses(file).map((name) => {
      const subclass = bindSubclass(this.#classPath.find(name)!, file, this.#findClass)
      if (subclass.losesArguments) this.remarks.add('nestedArgument', name, `as ${file.name}`)
      return subclass.use
    })
    if ((file.flags & accessFlags.abstract) === 0) return [toGenericUse(file), ...members]
    if (members.length > 0) return members
    const [first] = listSubclassNames(this.#classPath, file, this.#findClass)
    const problem =
      first === undefined
        ? 'the class path has no subclass of it'
        : `its subclass "${first}" cannot be imported: ${this.#options.omittedSubclasses.get(first)}`
    this.#report(file.name, `is abstract, and ${problem}`)
    return []
  }

  /** Reads exactly this class, without its own subclasses. */
  #readMember(use: TypeUse, baseName: string): Shape {
    const { name } = use
    const classifyPart = (part: TypeUse): Shape => this.#classify(part, name, 1)
    if (this.problems.has(name) || this.#classifySpecial(use, baseName, classifyPart)) {
      return this.#report(name, 'is not sent as an object with its own typed fields')
    }
    const shape = this.#toShape(use, this.#classPath.find(name)!, false, classifyPart)
    return { ...shape, isNullable: false }
  }

  #instantiate(shape: Shape): void {
    for (const part of shape.parts) this.#instantiate(part)
    const key = keyOf(shape)
    if (shape.kind !== 'declared' || this.#startedKeys.has(key)) return
    if (this.#startedKeys.add(key).size > maxInstances) throw tooManyTypes(shape.name)
    // The key of a type such as `Nest<T> { Nest<List<T>> deeper; }` grows with each level.
    if (this.problems.has(shape.name) || key.split('<').length > 4 * maxTypeDepth) {
      this.#report(shape.name, endlessProblem)
      return
    }
    const declaration = this.#declarations.get(declarationKeyOf(shape))!
    const replaceVariables = (part: Shape): Shape => {
      if (part.kind !== 'variable') return { ...part, parts: part.parts.map(replaceVariables) }
      const argument = shape.parts[declaration.variables.indexOf(part.name)]!
      return { ...argument, isNullable: part.isNullable ?? argument.isNullable }
    }
    const fields = declaration.fields.map((one) => ({ ...one, shape: replaceVariables(one.shape) }))
    const subclasses = declaration.subclasses.map(replaceVariables)
    for (const field of fields) this.#instantiate(field.shape)
    for (const subclass of subclasses) {
      if (subclass.name === shape.name) this.#instantiate(subclass)
      else this.#withinSubclass(subclass.name, () => this.#instantiate(subclass))
    }
    this.instances.set(key, { shape, declaration, fields, subclasses })
  }
}

function tooManyTypes(className: string): Error {
  const problem = `the interface reaches more than ${maxInstances} types, or a chain of ${maxOpenDeclarations} classes`
  return badInput(className, `${problem}; limit it with --methods or --untyped`)
}
