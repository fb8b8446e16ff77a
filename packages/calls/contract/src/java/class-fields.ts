/** Finds the fields that Hessian sends of a class, and those that it leaves out. */
import { accessFlags, type ClassFile, type Member } from '../class-path/class-file.ts'
import { listAncestors, substitute, toGenericUse } from './generics.ts'
import type { FindClass } from './generics.ts'
import { isJdkThrowable } from './jdk.ts'

export interface OwnedField extends Member {
  /** The class that declares the field. */
  readonly owner: string
}

export interface ClassFields {
  /** Inherited fields come first. Their types use the variables of the class itself. */
  readonly sent: readonly OwnedField[]
  readonly transient: readonly OwnedField[]
  /** Inherited fields whose name a subclass uses again. */
  readonly hidden: readonly OwnedField[]
  /** A superclass that is not on the class path. */
  readonly missingParent: string | undefined
  readonly isProtobuf: boolean
  /** Whether the class has `writeReplace`, with which Java sends another object instead. */
  readonly isReplaced: boolean
}

export function listFields(file: ClassFile, findClass: FindClass): ClassFields {
  const ancestors = listAncestors(toGenericUse(file), findClass)
  const superclasses = new Set(ancestors.slice(0, 1))
  for (const { file: child } of superclasses) {
    const parent = ancestors.find(({ use }) => use.name === child?.parentNames[0])
    if (parent === undefined || /^java\.lang\.(Object|Record)$/.test(parent.use.name)) break
    if (!isJdkThrowable(parent.use.name)) superclasses.add(parent)
  }
  const chain = [...superclasses]
  const all = chain
    .toReversed()
    .flatMap(({ use, file: owner, bindings }) =>
      (owner?.fields ?? [])
        .filter(({ flags }) => (flags & (accessFlags.static | accessFlags.synthetic)) === 0)
        .map((field) => ({ ...field, owner: use.name, type: substitute(field.type, bindings) })),
    )
  const lasting = all.filter((field) => !isTransient(field))
  const sent = new Map(lasting.map((field) => [field.name, field]))
  return {
    sent: [...sent.values()],
    transient: all.filter(isTransient),
    hidden: lasting.filter((field) => sent.get(field.name) !== field),
    missingParent: chain.find((one) => one.file === undefined)?.use.name,
    isProtobuf: chain.slice(1).some(({ use }) => use.name.startsWith('com.google.protobuf.')),
    isReplaced: chain.some((one) => one.file?.methods.some(isWriteReplace)),
  }
}

function isTransient({ flags }: Member): boolean {
  return (flags & accessFlags.transient) !== 0
}

export function isWriteReplace({ name, parameters }: Member): boolean {
  return name === 'writeReplace' && parameters.length === 0
}
