/** Reads the names and lists of a gateway's file. */
import { printableLine } from '@settee/kit/internal'
import { advise, type Field } from '@settee/mesh/internal/config-reader'
import { toStoredTopic } from '@settee/mq/internal'
import { nameForms, type NameKind } from './names.ts'

export function readName(field: Field, kind: NameKind, name: string = field.text()): string {
  const { pattern, rule } = nameForms[kind]
  if (pattern.test(name)) return name
  return field.refuse(`has the invalid ${kind} name ${quote(name)}; it must have ${rule}`)
}

/** Returns the stored name, which is the only one that the queue and other sites get. */
export function readTopic(field: Field, name: string = field.text()): string {
  return readName(field, 'topic', toStoredTopic(name))
}

export function readKnownSite(
  field: Field,
  sites: readonly string[],
  name: string = field.text(),
): string {
  if (sites.includes(name)) return name
  return field.refuse(
    `names the site ${quote(name)}, which is not in sites; ${advise(name, sites)}`,
  )
}

/** Reads one value or a list, and refuses duplicates. */
export function readList<Item extends string>(field: Field, read: (item: Field) => Item): Item[] {
  const items = new Set<Item>()
  for (const one of field.list()) {
    const item = read(one)
    if (items.has(item)) one.refuse(`repeats ${quote(item)}; remove one`)
    items.add(item)
  }
  return [...items]
}

export function quote(text: string): string {
  return `"${printableLine(text.slice(0, 200))}"`
}
