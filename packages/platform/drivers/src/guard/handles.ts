/**
 * What Settee knows about a handle: a pool, a connection or a prepared statement of a driver. It is
 * stored on the handle under registered symbols, so that all copies of Settee in a process agree.
 */
import { override } from '../caller-context.ts'

/** `wrapped`: AT mode or XA mode handles its statements. `outside`: they are never refused. */
export type Role = 'wrapped' | 'outside'

const roleKey: unique symbol = Symbol.for('settee.handle.role')
const ownerKey: unique symbol = Symbol.for('settee.handle.owner')
const hookedKey: unique symbol = Symbol.for('settee.handle.hooked')

interface Handle {
  readonly [roleKey]?: Role
  readonly [ownerKey]?: Handle
}

export function setRole(handle: object, role: Role): void {
  override(handle, roleKey, role)
}

/** The role of a handle, or else that of its owner. */
export function roleOf(handle: object): Role | undefined {
  const { [roleKey]: role, [ownerKey]: owner } = handle as Handle
  return role ?? (owner === undefined ? undefined : roleOf(owner))
}

/** Records the pool of a connection. */
export function setOwner(handle: object, owner: object): void {
  if (ownerOf(handle) !== owner) override(handle, ownerKey, owner)
}

export function ownerOf(handle: object): object | undefined {
  return (handle as Handle)[ownerKey]
}

// oxlint-disable-next-line typescript/no-explicit-any -- each hook names the type of its driver
export type Method = (this: any, ...args: any[]) => unknown

/**
 * Replaces a method of the class that first defines it, so that it also changes for existing
 * instances. A second call does nothing.
 * @param target an instance or a prototype.
 */
export function hookMethod(target: object, name: string, wrap: (method: Method) => Method): void {
  let base: object | undefined
  for (let next: object | null = target; next !== null; next = Object.getPrototypeOf(next))
    if (Object.hasOwn(next, name)) base = next
  const method: unknown = base && Reflect.get(base, name)
  if (typeof method !== 'function') return
  // The names are kept on the class, because a monitoring agent may wrap the method again.
  if (!Object.hasOwn(base!, hookedKey)) override(base!, hookedKey, new Set())
  const hookedNames = Reflect.get(base!, hookedKey) as Set<string>
  if (hookedNames.has(name)) return
  hookedNames.add(name)
  // The adapters tell the promise API from the callback API by the number of parameters.
  const hook = Object.defineProperty(wrap(method as Method), 'length', { value: method.length })
  override(base!, name, hook)
}
