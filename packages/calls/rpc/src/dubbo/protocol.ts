/** What the client and the server of Dubbo share: generic calls, descriptors and the size limit. */
import { defaultMaxFrameBytes } from '@settee/bolt/internal'
import { defaultPayloadBytes, formatDescriptor, headerBytes } from '@settee/dubbo/internal'
import { java, type JavaType } from '@settee/hessian/internal'

/** The parameters of `$invoke`: the method's name, its parameter types, and its arguments. */
export const genericParameters: readonly JavaType[] = [
  java.string,
  java.nullable(java.array(java.string)),
  java.nullable(java.array(java.object)),
]

export function isGenericName(methodName: string): boolean {
  return methodName === '$invoke' || methodName === '$invokeAsync'
}

const descriptors = new WeakMap<readonly JavaType[], string>()

export function descriptorOf(types: readonly JavaType[]): string {
  let descriptor = descriptors.get(types)
  if (descriptor !== undefined) return descriptor
  descriptor = formatDescriptor(types.map(({ className }) => className))
  descriptors.set(types, descriptor)
  return descriptor
}

/**
 * The default limit is slightly above Java's. It is lowered to that, because a Java caller would
 * discard a response in between and then run the call again.
 */
export function frameLimitOf(maxFrameBytes: number): number {
  return maxFrameBytes === defaultMaxFrameBytes ? defaultPayloadBytes + headerBytes : maxFrameBytes
}

/**
 * The attachment of a response that has the `callReport` of kit. It names the interface, because
 * Dubbo 2.7 copies the attachments of the responses that a service gets to its own response. @format
 */
export function reportKeyOf(interfaceName: string): string {
  return `settee-tx.${interfaceName}`
}
