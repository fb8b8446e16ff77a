/** Finds the subclasses of a class, with their type arguments in terms of its variables. */
import { accessFlags, type ClassFile } from '../class-path/class-file.ts'
import type { ClassPath } from '../class-path/class-path.ts'
import { classUse, type TypeUse } from '../class-path/signature.ts'
import { isWriteReplace, listFields } from './class-fields.ts'
import { listAncestors, mentions, toGenericUse, type FindClass } from './generics.ts'

/** The names of the classes that a value of this class can have in a message, apart from its own. */
export function listSubclassNames(
  classPath: ClassPath,
  { name, flags }: ClassFile,
  findClass: FindClass,
): string[] {
  // The search reads every class, so it is avoided where possible.
  if ((flags & (accessFlags.final | accessFlags.enum)) !== 0) return []
  const names = classPath
    .findDescendants(name)
    // An enum is abstract if its constants have bodies. Anonymous classes have no stable name.
    .filter((one) => (one.flags & accessFlags.abstract) === 0 || one.flags & accessFlags.enum)
    .map((one) => one.name)
    .filter((one) => !/\$\d/.test(one))
  return [...new Set(names.flatMap((one) => listProxyNames(classPath, one, findClass) ?? one))]
}

/**
 * Returns the serialization proxies that Java sends instead of the class, or undefined if none is
 * known. By convention, a proxy has `readResolve` and is nested in the class that has `writeReplace`.
 */
function listProxyNames(
  classPath: ClassPath,
  name: string,
  findClass: FindClass,
): string[] | undefined {
  const ancestors = listAncestors(classUse(name), findClass)
  const owner = ancestors.find(({ file }) => file?.methods.some(isWriteReplace))?.use.name
  if (owner === undefined) return undefined
  const names = classPath
    .findDescendants('java.io.Serializable')
    .map((one) => one.name)
    .filter((one) => one.startsWith(`${owner}$`) && !/\$\d/.test(one))
    .filter((one) => findClass(one)?.methods.some((method) => method.name === 'readResolve'))
  return names.length === 0 ? undefined : names
}

export interface Subclass {
  readonly use: TypeUse
  /** Whether a variable is only a part of a base's argument, as in `Batch<T> extends Base<T[]>`. */
  readonly losesArguments: boolean
}

/** For `Page<E> implements IPage<E>` and the base `IPage<T>`, the result is `Page<T>`. */
export function bindSubclass(file: ClassFile, base: ClassFile, findClass: FindClass): Subclass {
  const ancestors = listAncestors(toGenericUse(file), findClass)
  const baseArguments = ancestors.find(({ use }) => use.name === base.name)?.use.parts ?? []
  const baseVariables = toGenericUse(base).parts
  const { sent } = listFields(file, findClass)
  let losesArguments = false
  const parts = file.typeParameters.map(({ name }): TypeUse => {
    const unknown = { kind: 'wildcard', name: '', parts: [] } as const
    if (!sent.some(({ type }) => mentions(type, [name]))) return unknown
    const index = baseArguments.findIndex((one) => one.kind === 'variable' && one.name === name)
    const variable = baseVariables[index]
    losesArguments ||= variable === undefined && baseArguments.some((one) => mentions(one, [name]))
    return variable ?? unknown
  })
  return { use: classUse(file.name, ...parts), losesArguments }
}
