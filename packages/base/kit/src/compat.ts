/**
 * Deprecation warnings for the `compat` files of all packages, which keep the names of earlier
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

/** Returns a proxy of the object, whose first use emits the warning of {@link warnDeprecated}. */
export function deprecateObject<Target extends object>(
  name: string,
  advice: string,
  target: Target,
): Target {
  return new Proxy(target, {
    get(object, key) {
      warnDeprecated(name, advice)
      return Reflect.get(object, key)
    },
  })
}

/** The fields that `RequestContext` had in earlier releases. */
export interface DeprecatedContextFields {
  /**
   * A text that RPC calls pass on to their handlers. Settee's traces do not use it.
   * @deprecated Use `span.traceId`, or `baggage` for a value of the application's own.
   */
  readonly traceId?: string
}
