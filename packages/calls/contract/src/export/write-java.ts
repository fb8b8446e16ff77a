/** Writes the Java sources of contracts: interfaces, beans, enums and exceptions. */
import { resolveJavaType, type JavaType } from '@settee/hessian/internal'
import { serviceIdOf, type AnyMethod, type Contract } from '@settee/kit/internal'
import { findJavaSignature, type JavaSignature } from '@settee/rpc/internal/java'
import { isJdkClass, streamObserver } from '../java/jdk.ts'
import { checkJavaName, isJavaName, JavaFile, nonNullAnnotation } from './java-file.ts'
import { notExportable, writeJavadoc, writeTypeArguments } from './java-file.ts'
import type { ExportedClasses } from './java-file.ts'
import { partsOf, VariableFinder, type Column } from './type-variables.ts'

const maxTypes = 20_000
const collectionParents: Readonly<Record<string, string>> = {
  list: 'java.util.ArrayList',
  set: 'java.util.HashSet',
  map: 'java.util.HashMap',
}

/**
 * Returns the text of each file by its path, such as `com/acme/Order.java`.
 *
 * @throws SETTEE_CONTRACT_NOT_EXPORTABLE.
 */
export function writeJava(contracts: readonly Contract[]): Map<string, string> {
  const signatures = contracts.flatMap((contract) =>
    Object.keys(contract.methods).map((key) => requireSignature(contract, key)),
  )
  const typesByClass = collectClasses(signatures)
  const finder = new VariableFinder()
  const beansByClass = [...typesByClass].map(
    ([name, types]) => [name, types.filter(({ kind }) => kind === 'bean')] as const,
  )
  const variablesByClass = new Map(
    beansByClass.map(([name, beans]) => [
      name,
      beans.length > 1 ? finder.findVariables(beans) : [],
    ]),
  )
  const exceptions = signatures.flatMap((one) => one.exceptions).filter((one) => !isJdkClass(one))
  const interfaces = contracts.map((contract) => serviceIdOf(contract).interfaceName)
  const names = [...typesByClass.keys(), ...exceptions, ...interfaces]
  const classes: ExportedClasses = { finder, variablesByClass, names }
  const texts = new Map<string, string>()
  const add = (className: string, write: (file: JavaFile) => readonly string[]): void => {
    const file = new JavaFile(className, classes)
    const text = file.finish(write(file))
    if ((texts.get(file.path) ?? text) !== text) throw conflict(className)
    texts.set(file.path, text)
  }
  for (const contract of contracts) writeInterface(contract, add)
  for (const [name, types] of typesByClass)
    add(name, (file) => writeClass(file, types, typesByClass))
  for (const name of exceptions) {
    if (!typesByClass.has(name)) add(name, (file) => writeException(file, []))
  }
  add(nonNullAnnotation, (file) => [
    writeJavadoc('The contract does not allow null here. Settee refuses a message that has it.'),
    `@${file.name('java.lang.annotation.Target')}(${file.name('java.lang.annotation.ElementType')}.TYPE_USE)`,
    'public @interface NonNull {}',
  ])
  return texts
}

function requireSignature({ serviceName, methods }: Contract, key: string): JavaSignature {
  const signature = findJavaSignature(methods[key]!)
  if (signature !== undefined) return signature
  const where = `the method "${key}" of "${serviceName}"`
  if (methods[key]!.encoding !== undefined) {
    throw notExportable(`${where} uses protobuf; generate Java from its .proto file with protoc`)
  }
  throw notExportable(`${where} has no Java types, and a number could be an int, a long or a double.
Declare the types like this; TypeScript callers can use the same contract:
  import { java, javaMethod } from 'settee/rpc/java'
  ${key}: javaMethod({
    parameters: { sku: java.string, count: java.int },
    returns: java.bean('com.acme.Receipt', { id: java.long, total: java.bigDecimal }),
  })`)
}

/** All types that need a source file, by class name. */
function collectClasses(signatures: readonly JavaSignature[]): Map<string, JavaType[]> {
  const roots = signatures.flatMap((one) => [
    ...one.parameterTypes,
    one.returnType,
    one.exceptionType,
  ])
  const types = new Set(roots.map(resolveJavaType))
  for (const type of types) {
    for (const part of [...partsOf(type), ...(type.members ?? [])]) types.add(resolveJavaType(part))
    if (types.size <= maxTypes) continue
    const advice = 'a java.lazy() must return a type that exists, not create a new one'
    throw notExportable(`the types of "${type.className}" never end; ${advice}`)
  }
  const declared = [...types].filter(
    ({ kind, className }) => kind !== 'primitive' && !/^(java\.|\[)/.test(className),
  )
  const typesByClass = Map.groupBy(declared, ({ className }) => className)
  for (const [className, all] of typesByClass) {
    // A base class may also be one of its own subclasses.
    const others = all.filter(({ kind }) => kind !== 'subclasses' || !all.some((one) => one.fields))
    const describe = ({ kind, fields = {}, names }: JavaType): string =>
      (names === undefined ? [kind, ...Object.keys(fields).toSorted()] : ['enum', ...names]).join()
    if (new Set(others.map(describe)).size > 1) throw conflict(className)
  }
  return typesByClass
}

function conflict(className: string): Error {
  return notExportable(`"${className}" is declared in two different ways; declare it only once`)
}

function writeClass(
  file: JavaFile,
  types: readonly JavaType[],
  typesByClass: ReadonlyMap<string, readonly JavaType[]>,
): string[] {
  const column = types.filter(({ fields }) => fields !== undefined)
  const { kind, className, names } = column[0] ?? types[0]!
  const { simpleName } = file
  if (kind === 'exception') return writeException(file, column)
  if (kind in collectionParents) {
    const variables = kind === 'map' ? '<K, E>' : '<E>'
    const parent = file.name(collectionParents[kind]!) + variables
    return [`public class ${simpleName}${variables} extends ${parent} {}`]
  }
  const serializable = file.name('java.io.Serializable')
  if (kind === 'subclasses') return [`public interface ${simpleName} extends ${serializable} {}`]
  const bases = [...typesByClass.values()].filter(
    (all) =>
      all !== types &&
      all.some(({ members }) => members?.some((one) => one.className === className)),
  )
  const superclass = bases.flat().find(({ fields }) => fields !== undefined)
  const interfaces = bases
    .map((all) => all[0]!.className)
    .filter((name) => name !== superclass?.className)
    .map((name) => file.name(name))
  if (names !== undefined) {
    const constants = names.map(
      (name) => `  ${checkJavaName(name, `a constant of "${className}"`)},`,
    )
    const implemented = interfaces.length === 0 ? '' : ` implements ${interfaces.join(', ')}`
    return [`public enum ${simpleName}${implemented} {`, ...constants, '}']
  }
  const extension = superclass === undefined ? '' : ` extends ${file.name(superclass.className)}`
  const parents = `${extension} implements ${[...interfaces, serializable].join(', ')}`
  return [
    `public class ${simpleName}${file.typeParameters}${parents} {`,
    ...writeFields(file, column, Object.keys(superclass?.fields ?? {})),
    '}',
  ]
}

function writeException(file: JavaFile, column: Column): string[] {
  return [
    `public class ${file.simpleName} extends ${file.name('java.lang.Exception')} {`,
    ...writeFields(file, column.slice(0, 1), []),
    '',
    `  public ${file.simpleName}(${file.name('java.lang.String')} message) { super(message); }`,
    '}',
  ]
}

function writeFields(file: JavaFile, column: Column, inherited: readonly string[]): string[] {
  const names = Object.keys(column[0]?.fields ?? {}).filter((name) => !inherited.includes(name))
  const fields = names.includes('serialVersionUID')
    ? []
    : ['  private static final long serialVersionUID = 1L;']
  const accessors: string[] = []
  const properties = new Set(['Class'])
  for (const name of names) {
    checkJavaName(name, `a field of "${column[0]!.className}"`)
    const type = file.writeType(column.map((one) => one.fields![name]!))
    let property = name.replace(/^./u, (letter) => letter.toUpperCase())
    while (properties.has(property)) property += '_'
    properties.add(property)
    fields.push(`  private ${type} ${name};`)
    accessors.push(
      '',
      `  public ${type} ${type === 'boolean' ? 'is' : 'get'}${property}() { return ${name}; }`,
      `  public void set${property}(${type} ${name}) { this.${name} = ${name}; }`,
    )
  }
  return [...fields, ...accessors]
}

/**
 * A parameter of `java.erased()` needs a type variable, so its method goes into a generic parent
 * interface.
 */
function writeInterface(
  contract: Contract,
  add: (className: string, write: (file: JavaFile) => readonly string[]) => void,
): void {
  const { interfaceName } = serviceIdOf(contract)
  const entries = Object.entries(contract.methods)
  const signatures = entries.map(([key, method]) => {
    const { name = key, parameterTypes } = findJavaSignature(method)!
    return `${name}(${parameterTypes.map(({ className }) => className).join()})${method.streams ?? ''}`
  })
  const twice = signatures.find((one, index) => signatures.indexOf(one) !== index)
  if (twice !== undefined) throw notExportable(`two methods of "${interfaceName}" are ${twice}`)
  const erasedOf = (method: AnyMethod): JavaType[] =>
    findJavaSignature(method)!.parameterTypes.filter((type) => {
      const { kind, className } = resolveJavaType(type)
      return className !== type.className && kind !== 'object'
    })
  const erased = [...new Set(entries.flatMap(([, method]) => erasedOf(method)))]
  const writeMethods = (file: JavaFile, isInherited: boolean): string[] =>
    entries
      .filter(([, method]) => erasedOf(method).length > 0 === isInherited)
      .flatMap(([key, method]) => ['', ...writeMethod(file, key, method, erased)])
      .slice(1)
  const baseName = `${interfaceName}Base`
  add(interfaceName, (file) => {
    const typeArguments = writeTypeArguments(erased.map((type) => file.writeType([type], true)))
    const extension = typeArguments && ` extends ${file.name(baseName)}${typeArguments}`
    return [`public interface ${file.simpleName}${extension} {`, ...writeMethods(file, false), '}']
  })
  if (erased.length === 0) return
  add(baseName, (file) => {
    const variables = erased.map(({ className }, index) => {
      if (className === 'java.lang.Object') return `P${index + 1}`
      if (isJdkClass(className)) return `P${index + 1} extends ${file.name(className)}`
      const problem = `a parameter of "${interfaceName}" is erased to "${className}"`
      throw notExportable(`${problem}, which the contract does not declare; use the original jar`)
    })
    const head = `public interface ${file.simpleName}${writeTypeArguments(variables)} {`
    return [head, ...writeMethods(file, true), '}']
  })
}

function writeMethod(file: JavaFile, key: string, method: AnyMethod, erased: Column): string[] {
  const { name = key, parameterTypes, parameterNames, ...signature } = findJavaSignature(method)!
  checkJavaName(name, 'a method; give it another one with the option `name`')
  const types = parameterTypes.map((type) => {
    if (erased.includes(type)) return `P${erased.indexOf(type) + 1}`
    const isUntyped = resolveJavaType(type).kind === 'object'
    return isUntyped ? file.name(type.className) : file.writeType([type])
  })
  let parameters = types.map((type, index) => {
    const label = parameterNames?.[index] ?? ''
    return `${type} ${isJavaName(label) ? label : `arg${index}`}`
  })
  let result = file.writeType([signature.returnType])
  if (method.streams !== undefined) {
    const observe = (type: JavaType): string =>
      `${file.name(streamObserver)}<${file.writeType([type], true)}>`
    const isResponseOnly = method.streams === 'response'
    const label =
      parameterNames === undefined ? `arg${isResponseOnly ? types.length : 0}` : 'observer'
    parameters = [
      ...(isResponseOnly ? parameters : []),
      `${observe(signature.returnType)} ${label}`,
    ]
    result = isResponseOnly ? 'void' : observe(parameterTypes[0]!)
  }
  const exceptions = signature.exceptions.map((one) => file.name(one)).join(', ')
  return [
    ...(method.summary === '' ? [] : [`  ${writeJavadoc(method.summary)}`]),
    `  ${result} ${name}(${parameters.join(', ')})${exceptions && ` throws ${exceptions}`};`,
  ]
}
