/** Describes everything in a Java contract that affects a call, for comparisons. */
import { isNullableJavaType, resolveJavaType, type JavaType } from '@settee/hessian'
import type { Contract } from '@settee/kit'
import { findJavaSignature } from '@settee/rpc/java'

/** One line for each method, by key. A class inside itself is given by its name alone. */
export function describeContract({ methods }: Contract): Record<string, string> {
  const entries = Object.entries(methods).map(([key, method]) => {
    const { name = key, parameterNames, ...signature } = findJavaSignature(method)!
    const parameters = signature.parameterTypes.map(
      (type, index) =>
        `${parameterNames?.[index] ?? index}: ${type.className} ${describe(type, [])}`,
    )
    const result = describe(signature.returnType, [])
    const typedExceptions = signature.exceptionType.members!.map((type) => describe(type, []))
    const more = [method.streams ?? [], signature.exceptions, typedExceptions].flat().join()
    return [key, `${name}(${parameters.join(', ')}): ${result} ${more}`.trim()] as const
  })
  return Object.fromEntries(entries)
}

function describe(declared: JavaType, enclosing: readonly string[]): string {
  const { kind, className, key, element, fields = {}, ...type } = resolveJavaType(declared)
  const head = className + (isNullableJavaType(declared) ? '?' : '')
  if (kind === 'bean' && enclosing.includes(className)) return head
  // A class with subclasses is also one of its own members.
  const path = kind === 'bean' ? [...enclosing, className] : enclosing
  const inner = (part: JavaType): string => describe(part, path)
  const parts = [
    ...(type.isPlainObject === true ? ['plain'] : []),
    ...(type.names ?? []),
    ...[key ?? [], element ?? [], type.members ?? []].flat().map(inner),
    ...Object.entries(fields).map(([name, field]) => `${name}: ${inner(field)}`),
  ]
  return parts.length === 0 ? head : `${head}<${parts.join(', ')}>`
}
