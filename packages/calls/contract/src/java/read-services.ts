/** Reads Java interfaces from a class path. */
import { quoteArgument } from '@settee/boot/internal/cli'
import { nearestOf } from '@settee/kit/internal'
import { accessFlags, type ClassFile, type Member } from '../class-path/class-file.ts'
import type { ClassPath } from '../class-path/class-path.ts'
import { classNameOf, classUse, parseClassName, simpleNameOf } from '../class-path/signature.ts'
import type { TypeUse } from '../class-path/signature.ts'
import { badInput, contractToolError } from '../errors.ts'
import { bind, erase, listAncestors, objectUse, substitute, type Bindings } from './generics.ts'
import { isJdkClass, streamObservers } from './jdk.ts'
import type { JavaModel, MethodModel, ServiceModel, Shape } from './model.ts'
import { TypeReader } from './read-types.ts'

export interface ReadOptions {
  /** Whether a reference type without an annotation excludes null. Default false. */
  readonly isNonNull?: boolean
  /** Classes whose values are read and written without a type. Default: none. */
  readonly untyped?: readonly string[]
  /** Whether a map with string keys is a `Map`, not a plain object. Default false. */
  readonly hasExactMaps?: boolean
  /** The Java names of the methods to read. Default: all. */
  readonly methods?: readonly string[]
}

const maxListedProblems = 20
const methodlessParents = /^java\.(lang\.(Object|Cloneable)|io\.Serializable|rmi\.Remote)$/
/** Java's proxies run these methods locally. */
const objectMethods = /^(toString\(\)|hashCode\(\)|equals\(java\.lang\.Object\))$/
const futures = /^java\.util\.concurrent\.(CompletableFuture|CompletionStage)$/

/** @throws SETTEE_CONTRACT_MISSING_CLASS with all classes that prevent the import. */
export function readServices(
  classPath: ClassPath,
  interfaceNames: readonly string[],
  options: ReadOptions = {},
): JavaModel {
  const { untyped = [], hasExactMaps = false } = options
  const omittedSubclasses = new Map<string, string>()
  for (;;) {
    const omittedCount = omittedSubclasses.size
    const types = new TypeReader(classPath, { untyped, hasExactMaps, omittedSubclasses })
    const model = readModel(classPath, interfaceNames, options, types)
    if (omittedSubclasses.size > omittedCount) continue
    if (types.problems.size > 0) throw describeProblems(types.problems)
    return model
  }
}

function readModel(
  classPath: ClassPath,
  interfaceNames: readonly string[],
  options: ReadOptions,
  types: TypeReader,
): JavaModel {
  const allNames = new Set<string>()
  const services = interfaceNames.map((name): ServiceModel => {
    const { name: className, isDeprecated } = findInterface(classPath, name)
    const methods = new Map<string, MethodModel>()
    for (const { use, file, bindings } of listNearestFirst(classPath, className)) {
      if (file === undefined && !isJdkClass(use.name)) types.reportMissing(use.name, className)
      if (file === undefined && !methodlessParents.test(use.name)) {
        types.remarks.addMessage(
          `the methods that "${className}" inherits from "${use.name}" are left out`,
        )
      }
      for (const method of file?.methods.filter(isCallable) ?? []) {
        allNames.add(method.name)
        if (options.methods?.includes(method.name) === false) continue
        const allBindings = bind(method.typeParameters, [], bindings)
        // An overriding method has the same parameters once the variables are bound.
        const bound = method.parameters.map((type) => erase(substitute(type, allBindings)))
        const id = describeSignature(method.name, bound)
        if (!methods.has(id)) methods.set(id, readMethod(method, allBindings, types, className))
      }
    }
    return { className, isDeprecated, methods: [...methods.values()] }
  })
  const unknownName = options.methods?.find((name) => !allNames.has(name))
  if (unknownName !== undefined && types.problems.size === 0) {
    const problem = `there is no method "${unknownName}"; the methods are ${[...allNames].join(', ')}`
    throw badInput(interfaceNames.join(', '), problem)
  }
  const remarks = types.remarks.list()
  const isNullableByDefault = options.isNonNull !== true
  return { services, instances: types.instances, isNullableByDefault, remarks }
}

/** The public interfaces that have methods, sorted by name. */
export function listInterfaces(classPath: ClassPath): { name: string; origin: string }[] {
  const wantedFlags = accessFlags.public | accessFlags.interface
  return classPath
    .listHeaders()
    .filter(({ flags }) => (flags & (wantedFlags | accessFlags.annotation)) === wantedFlags)
    .filter(({ name, parentNames }) => {
      const hasParents = parentNames.some((parent) => !methodlessParents.test(parent))
      return hasParents || classPath.find(name)!.methods.some(isCallable)
    })
    .map(({ name, origin }) => ({ name, origin }))
    .toSorted((one, other) => (one.name < other.name ? -1 : 1))
}

/** Also accepts a dot before the name of an inner class, as Java source has it. */
function findInterface(classPath: ClassPath, name: string): ClassFile {
  const { names } = classPath
  const file = classPath.find(names.find((one) => one.replaceAll('$', '.') === name) ?? name)
  if (file !== undefined && (file.flags & accessFlags.interface) !== 0) return file
  if (file !== undefined) {
    const parents = file.parentNames.slice(1).filter((parent) => !isJdkClass(parent))
    const advice = parents.length === 0 ? '' : `; it implements ${parents.join(', ')}`
    throw badInput(name, `it is a class, not an interface${advice}`)
  }
  const similar =
    names.find((one) => simpleNameOf(one) === simpleNameOf(name)) ?? nearestOf(name, names)
  const advice =
    similar === undefined
      ? 'settee contract import without an interface name lists the interfaces'
      : `did you mean ${similar}?`
  const message = `the interface "${name}" is not on the class path; ${advice}`
  throw contractToolError('SETTEE_CONTRACT_MISSING_CLASS', message)
}

/** Each interface comes before all its parents, so that an overriding method is found first. */
function listNearestFirst(classPath: ClassPath, name: string): ReturnType<typeof listAncestors> {
  const list = (start: string): ReturnType<typeof listAncestors> =>
    listAncestors(classUse(start), (one) => (isJdkClass(one) ? undefined : classPath.find(one)))
  return list(name).toSorted(
    (one, other) => list(other.use.name).length - list(one.use.name).length,
  )
}

function isCallable({ name, flags, erasedParameters }: Member): boolean {
  const relevantFlags = flags & (accessFlags.public | accessFlags.static | accessFlags.synthetic)
  const isOfObject = objectMethods.test(describeSignature(name, erasedParameters))
  return relevantFlags === accessFlags.public && !isOfObject
}

function describeSignature(name: string, parameters: readonly TypeUse[]): string {
  const describe = (type: TypeUse): string =>
    type.kind === 'array' ? `${describe(type.parts[0]!)}[]` : type.name
  return `${name}(${parameters.map(describe).join(', ')})`
}

function readMethod(
  method: Member,
  bindings: Bindings,
  types: TypeReader,
  owner: string,
): MethodModel {
  const { name, exceptionNames, isDeprecated } = method
  const user = `${owner}.${name}`
  let parameters = method.parameters.map((type) => substitute(type, bindings))
  let erasedParameters = method.erasedParameters
  let result = substitute(method.type, bindings)
  let streams: MethodModel['streams']
  const argumentOf = (type: TypeUse): TypeUse => type.parts[0] ?? objectUse
  if (streamObservers.includes(parameters.at(-1)?.name ?? '')) {
    streams = streamObservers.includes(result.name) ? 'both' : 'response'
    const requests = streams === 'both' ? [argumentOf(result)] : parameters.slice(0, -1)
    result = argumentOf(parameters.at(-1)!)
    parameters = requests
    if (streams === 'both') erasedParameters = []
  } else if (futures.test(result.name)) result = argumentOf(result)
  if (result.name === 'java.lang.Void') result = { kind: 'primitive', name: 'void', parts: [] }
  const names = method.parameterNames?.slice(0, parameters.length) ?? []
  // Tools that have no names write these.
  const hasNames = streams !== 'both' && names.some((one, index) => one !== `arg${index}`)
  return {
    name,
    signature: describeSignature(name, method.erasedParameters),
    parameters: parameters.map((type, index) => {
      const shape = types.read(type, user)
      const declared = classNameOf(erasedParameters[index] ?? toErasedUse(shape))
      const isImplied = declared === classNameOf(toErasedUse(shape))
      return { shape, erasedClassName: isImplied ? undefined : declared }
    }),
    parameterNames: hasNames ? names : undefined,
    result: types.read(result, user),
    streams,
    exceptions: exceptionNames.map((one) => types.readException(one)),
    isDeprecated,
  }
}

function toErasedUse({ kind, name, parts }: Shape): TypeUse {
  return kind === 'array' ? { kind, name, parts: parts.map(toErasedUse) } : parseClassName(name)
}

function describeProblems(problems: ReadonlyMap<string, string>): Error {
  const lines = [...problems].map(([name, problem]) => `"${name}" ${problem}`)
  if (lines.length > maxListedProblems) {
    lines.splice(maxListedProblems, Infinity, `and ${lines.length - maxListedProblems} more`)
  }
  const names = [...problems.keys()].slice(0, maxListedProblems).join()
  const message = [
    'the contract cannot be generated, because',
    ...lines.map((line) => `  ${line}`),
    'Add the jars that have the missing classes, or select other methods with --methods. To send',
    `and receive a class without a type, add --untyped ${quoteArgument(names)}`,
  ]
  return contractToolError('SETTEE_CONTRACT_MISSING_CLASS', message.join('\n'))
}
