/** The short forms of a service's namespace and group, which the console and the commands share. */

/** They are repeated here, because the files of the protocol do not load in a browser. */
const [defaultNamespace, defaultGroup] = ['default', 'DEFAULT_GROUP']

interface Scope {
  readonly namespace: string
  readonly group: string
}

/** Fills in the defaults, because a list request without these fields matches every service. */
export function scopeOfRequest(request: {
  readonly [Field in keyof Scope]?: string | undefined
}): Scope {
  return { namespace: request.namespace || defaultNamespace, group: request.group || defaultGroup }
}

/** Returns those of the two fields that are not the default. */
export function scopeOf({ namespace, group }: Scope): Record<string, string> {
  return {
    ...(namespace !== defaultNamespace && { namespace }),
    ...(group !== defaultGroup && { group }),
  }
}

/** Returns the name alone, or `name (namespace/group)` if one of them is not the default. */
export function labelOf(name: string, scope: Scope): string {
  const { namespace, group } = scope
  return Object.keys(scopeOf(scope)).length === 0 ? name : `${name} (${namespace}/${group})`
}
