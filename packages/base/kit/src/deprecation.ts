/**
 * The tools of the `compat` folders of all packages, which keep the names of earlier
 * releases working. docs/contributing/deprecated-names.md lists those names.
 */

const warnedNames = new Set<string>()

/**
 * Emits a DeprecationWarning that names the successor, once per name and process.
 *
 * @param name what the program has used, such as `tx.at()`.
 * @param advice completes "`name` is deprecated; ", such as `use at(tx, pool)`.
 */
export function warnDeprecated(name: string, advice: string): void {
  if (warnedNames.has(name)) return
  warnedNames.add(name)
  process.emitWarning(`${name} is deprecated; ${advice}`, {
    type: 'DeprecationWarning',
    code: 'SETTEE_DEPRECATED',
  })
}

/**
 * Adds methods and accessors to a class as if it had declared them: they are not enumerable, and
 * cost an instance no memory.
 */
export function addMembers<Instance extends object>(
  { prototype }: { readonly prototype: Instance },
  members: NoInfer<Partial<Instance> & ThisType<Instance>>,
): void {
  for (const [name, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(members))) {
    Object.defineProperty(prototype, name, { ...descriptor, enumerable: false })
  }
}
