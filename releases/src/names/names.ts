/** The public names of a release: their form in `names.json`, and their comparison. */

/** Names by kind. A name follows its owner, as in `{ flags: ['server --data'] }`. */
export type Names = Readonly<Record<string, readonly string[]>>

/** The file lists each owner once: `{ flags: { server: '--data --token' } }`. */
type GroupedNames = Record<string, Record<string, string>>

export function encodeNames(names: Names): string {
  const grouped: GroupedNames = {}
  for (const [kind, all] of Object.entries(names)) {
    const owners: Record<string, string> = (grouped[kind] = {})
    for (const name of [...new Set(all)].toSorted()) {
      const space = name.lastIndexOf(' ')
      const owner = name.slice(0, Math.max(space, 0))
      owners[owner] = `${owners[owner] ?? ''} ${name.slice(space + 1)}`.trim()
    }
  }
  return `${JSON.stringify(grouped, undefined, 1)}\n`
}

export function decodeNames(text: string): Names {
  const kinds = Object.entries(JSON.parse(text) as GroupedNames).map(([kind, owners]) => [
    kind,
    Object.entries(owners).flatMap(([owner, all]) =>
      all.split(' ').map((name) => `${owner} ${name}`.trim()),
    ),
  ])
  return Object.fromEntries(kinds) as Names
}

/** The names of `released` that `current` lacks, each as `kind: name`. */
export function findMissingNames(released: Names, current: Names): string[] {
  return Object.entries(released).flatMap(([kind, all]) => {
    // A type that has become a class is listed among the values, and is still a type.
    const kinds = kind === 'types' ? ['types', 'values'] : [kind]
    const present = new Set(kinds.flatMap((one) => current[one] ?? []))
    return all.filter((name) => !present.has(name)).map((name) => `${kind}: ${name}`)
  })
}
